package augment

import (
	"math"

	"convoy/internal/data/resize"
	"convoy/internal/numeric/fmath"
)

// sharpen blends every pixel but the outermost with the mean of its 3×3 neighbourhood, in which it
// counts five times.
func (g shape) sharpen(w *Work, factor uint32) {
	w.Other = append(w.Other[:0], w.Image...)
	for row := range g.channels * g.height {
		if y := row % g.height; y > 0 && y < g.height-1 && g.width > 2 {
			sharpenRow(w.Image[row*g.width:][:g.width], w.Other[(row-1)*g.width:], factor)
		}
	}
}

// sharpenRow computes out from three rows, of which it is the second.
func sharpenRow(out, rows []byte, factor uint32) {
	n := len(out)
	above, row, under := rows[:n], rows[n:][:n], rows[2*n:][:n]
	column := func(x int) uint32 { return uint32(above[x]) + uint32(row[x]) + uint32(under[x]) }
	left, middle := column(0), column(1)
	for x := 2; x < n; x++ {
		right, v := column(x), uint32(row[x-1])
		out[x-1] = blend(factor, int32(v), int32((left+middle+right+4*v+6)/13))
		left, middle = middle, right
	}
}

// The taps of a blur are multiples of 2⁻¹², so a pixel that is weighted along both axes has 32 bits.
const tapBits = 12

// A blurrer keeps its memory for the next image.
type blurrer struct {
	weights      []float64
	across, down []uint32 // taps, from the centre outwards
	row, sums    []uint32
}

// gaussian returns the taps of a kernel of an odd size, without those that are 0. They sum up to exactly 1.
func (b *blurrer) gaussian(taps []uint32, size int, sigma float64) []uint32 {
	n, total := min(size/2, int(5*sigma))+1, 1.0
	b.weights, taps = resize.Sized(b.weights, n), resize.Sized(taps, n)
	for i := 1; i < n; i++ {
		x := float64(i) / sigma
		b.weights[i] = fmath.Exp(float64(-x * x / 2))
		total += float64(2 * b.weights[i])
	}
	tail, given := 0.0, uint32(0)
	for i := n - 1; i > 0; i-- {
		tail += b.weights[i]
		taps[i] = uint32(math.Round(tail/total*(1<<tapBits))) - given
		if given += taps[i]; given == 0 {
			taps = taps[:i]
		}
	}
	taps[0] = 1<<tapBits - 2*given
	return taps
}

// blur applies the taps to one channel, which it reflects at its edges.
func (b *blurrer) blur(dst, src []byte, height, width int) {
	reach := len(b.across) - 1
	b.row, b.sums = resize.Sized(b.row, width+2*reach), resize.Sized(b.sums, width)
	inner := b.row[reach:][:width]
	for y := range height {
		weigh(inner, src[y*width:], b.down[0])
		for k := 1; k < len(b.down); k++ {
			addPairs(inner, src[reflected.index(y-k, height)*width:], src[reflected.index(y+k, height)*width:], b.down[k])
		}
		for k := range reach {
			b.row[k], b.row[reach+width+k] = inner[reflected.index(k-reach, width)], inner[reflected.index(width+k, width)]
		}
		weigh(b.sums, inner, b.across[0])
		for k := 1; k <= reach; k++ {
			addPairs(b.sums, b.row[reach-k:], b.row[reach+k:], b.across[k])
		}
		out := dst[y*width:][:len(b.sums)]
		for x, sum := range b.sums {
			out[x] = byte((sum + 1<<(2*tapBits-1)) >> (2 * tapBits))
		}
	}
}

func weigh[T byte | uint32](sums []uint32, values []T, tap uint32) {
	for x, v := range values[:len(sums)] {
		sums[x] = tap * uint32(v)
	}
}

func addPairs[T byte | uint32](sums []uint32, a, b []T, tap uint32) {
	a, b = a[:len(sums)], b[:len(sums)]
	for x := range sums {
		sums[x] += tap * (uint32(a[x]) + uint32(b[x]))
	}
}

package augment

import (
	"bytes"
	"math"
)

// An operation is one of the changes of torchvision's TrivialAugmentWide.
type operation int

const (
	opIdentity operation = iota
	opShearX
	opShearY
	opTranslateX
	opTranslateY
	opRotate
	opBrightness
	opColour
	opContrast
	opSharpness
	opPosterize
	opSolarize
	opAutoContrast
	opEqualize
	operations
)

// strongest is the last of the strengths, which begin at 0.
const strongest = 30

// trivialChange is the change of one example by TrivialAugment.
type trivialChange struct {
	op       operation
	strength int
	negative bool // for operations with a direction
}

// trivialChanges is the number of equally likely changes.
const trivialChanges = int(operations) * (strongest + 1) * 2

// trivialChangeAt returns the change with an index below trivialChanges.
func trivialChangeAt(i int) trivialChange {
	return trivialChange{op: operation(i / 2 / (strongest + 1)), strength: i / 2 % (strongest + 1), negative: i%2 == 1}
}

// of returns the change's signed share of the largest magnitude.
func (c trivialChange) of(largest float64) float64 {
	if c.negative {
		largest = -largest
	}
	return largest * float64(c.strength) / strongest
}

// trivial applies c to the image in w.
func (g *Augmenter) trivial(w *Work, c trivialChange) {
	factor := uint32(one + int(math.Round(c.of(0.99*one))))
	switch c.op {
	case opShearX:
		g.warp(w, affine{xx: 1, yy: 1, xy: c.of(0.99)})
	case opShearY:
		g.warp(w, affine{xx: 1, yy: 1, yx: c.of(0.99)})
	case opTranslateX:
		g.warp(w, affine{xx: 1, yy: 1, x0: float64(-int(c.of(32)))})
	case opTranslateY:
		g.warp(w, affine{xx: 1, yy: 1, y0: float64(-int(c.of(32)))})
	case opRotate:
		g.warp(w, g.rotation(c.of(135)))
	case opBrightness:
		scale(w.Image, factor, 0)
	case opColour:
		if g.channels == 3 {
			saturate(w.Image, factor)
		}
	case opContrast:
		scale(w.Image, factor, g.meanGrey(w.Image))
	case opSharpness:
		g.sharpen(w, factor)
	case opPosterize: // drops 0 to 6 bits
		dropped := (c.strength + 2) / 5
		mapValues(w.Image, func(v int) int { return v >> dropped << dropped })
	case opSolarize: // inverts values from a threshold on, which falls from 255 to 0
		mapValues(w.Image, func(v int) int {
			if v*strongest >= 255*(strongest-c.strength) {
				return 255 - v
			}
			return v
		})
	case opAutoContrast:
		g.eachChannel(w.Image, stretch)
	case opEqualize:
		g.eachChannel(w.Image, equalize)
	}
}

func (g *Augmenter) eachChannel(pixels []byte, change func(channel []byte)) {
	area := g.height * g.width
	for c := range g.channels {
		change(pixels[c*area : (c+1)*area])
	}
}

// sharpen blends every pixel but the outermost with the mean of its 3×3 neighbourhood, in which it
// counts five times.
func (g *Augmenter) sharpen(w *Work, factor uint32) {
	copy(w.Other, w.Image)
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

// stretch maps the darkest value of a channel to 0 and the brightest to 255.
func stretch(channel []byte) {
	var seen [256]byte
	for _, v := range channel {
		seen[v] = 1
	}
	if low, high := bytes.IndexByte(seen[:], 1), bytes.LastIndexByte(seen[:], 1); low < high {
		mapValues(channel, func(v int) int { return (v - low) * 255 / (high - low) })
	}
}

// equalize flattens the histogram of a channel, as Pillow's ImageOps.equalize does.
func equalize(channel []byte) {
	var darker [257]int // the number of pixels below each value
	for _, v := range channel {
		darker[int(v)+1]++
	}
	step := 0
	for v := range 256 {
		if darker[v+1] > 0 {
			step = darker[v] / 255
		}
		darker[v+1] += darker[v]
	}
	if step > 0 {
		mapValues(channel, func(v int) int { return min((darker[v]+step/2)/step, 255) })
	}
}

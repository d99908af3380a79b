package integer

import (
	"math"
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

const (
	radius = 32700
	// leastSquares is added to a sum of squares, to outweigh the squares that underflow.
	leastSquares = 1e-30
	// batch is how many vectors a loop takes at most.
	batch = 32
)

// inRange reports whether float32 suffices for a vector with this sum of squares.
func inRange(squares float32) bool { return squares > leastSquares && squares <= math.MaxFloat32 }

// vectors are the inner loops of an instruction set. Those of columns are for 16 and for 32.
type vectors struct {
	measureRows, roundRows       func(a *rounding)
	measureColumns, roundColumns [3]func(a *rounding)
}

var loops = isa.Table[vectors]{isa.Generic: {
	(*rounding).measureRows, (*rounding).roundRows,
	[3]func(*rounding){nil, func(a *rounding) { a.measureColumns(16) }, func(a *rounding) { a.measureColumns(32) }},
	[3]func(*rounding){nil, func(a *rounding) { a.roundColumns(16) }, func(a *rounding) { a.roundColumns(32) }},
}}

// rounding is the argument of the loops. One measures some vectors, and the next one rounds them. Steps are
// in bytes. internal/gen depends on the layout.
type rounding struct {
	squares, scales, units [batch]float32

	src, dst unsafe.Pointer
	n        uintptr // the rows, at least 1; or the whole pairs of a column
	dstStep  uintptr

	// A row has runs of groups of 16 elements, with a gap after each run.
	srcStep, runs, groups, gap uintptr
	// A column has its elements at offsets. If odd is 1, one more follows the pairs.
	offsets unsafe.Pointer
	odd     uintptr

	radius, leastSquares float32
	regular              float32 // how many squares are inRange, in the groups of 16 that have vectors
}

// group returns 16 elements of a row.
func (a *rounding) group(row, i uintptr) *[tensor.VectorGroup]float32 {
	return (*[tensor.VectorGroup]float32)(unsafe.Add(a.src, int(row*a.srcStep+64*i+i/a.groups*a.gap)))
}

func (a *rounding) measureRows() {
	for row := range a.n {
		var squares tensor.LaneSums
		for i := range a.runs * a.groups {
			for lane, v := range a.group(row, i) {
				squares[lane] = isa.FMA(v, v, squares[lane])
			}
		}
		a.squares[row] = squares.Total()
	}
	a.scale(tensor.Round16(int(a.n)))
}

// scale computes the results of n sums of squares.
func (a *rounding) scale(n int) {
	a.regular = 0
	for i, squares := range a.squares[:n] {
		length := float32(math.Sqrt(float64(squares + a.leastSquares)))
		a.scales[i], a.units[i] = a.radius/length, length/a.radius
		a.regular += float32(isa.Flag(inRange(squares)))
	}
}

func round(v, scale float32) int16 { return int16(math.RoundToEven(float64(v * scale))) }

func (a *rounding) roundRows() {
	groups := a.runs * a.groups
	for row := range a.n {
		dst := unsafe.Slice((*[tensor.VectorGroup]int16)(unsafe.Add(a.dst, row*a.dstStep)), groups)
		for i := range groups {
			for lane, v := range a.group(row, i) {
				dst[i][lane] = round(v, a.scales[row])
			}
		}
		*isa.At(a.dst, row*a.dstStep+32*groups, 0) = a.units[row]
	}
}

func (a *rounding) elements() []uintptr { return unsafe.Slice((*uintptr)(a.offsets), 2*a.n+a.odd) }

// measureColumns has one FMA chain for the first elements of the pairs, and one for the second. Columns
// of zeros are common after a ReLU. They get a sum of 1, so that nothing measures them again.
func (a *rounding) measureColumns(n int) {
	for j := range n {
		var squares [2]float32
		empty := true
		for i, offset := range a.elements() {
			v := *isa.At(a.src, offset, j)
			squares[i%2], empty = isa.FMA(v, v, squares[i%2]), empty && v == 0
		}
		a.squares[j] = squares[0] + squares[1]
		if empty {
			a.squares[j] = 1
		}
	}
	a.scale(n)
}

func (a *rounding) roundColumns(n int) {
	offsets, pairs := a.elements(), a.n+a.odd
	for j := range n {
		for k := range pairs {
			var pair [2]int16
			for i, offset := range offsets[2*k : min(int(2*k+2), len(offsets))] {
				pair[i] = round(*isa.At(a.src, offset, j), a.scales[j])
			}
			*(*[2]int16)(unsafe.Pointer(isa.At(a.dst, k*a.dstStep, j))) = pair
		}
		*isa.At(a.dst, pairs*a.dstStep, j) = a.units[j]
	}
}

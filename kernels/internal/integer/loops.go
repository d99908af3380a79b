package integer

import (
	"math"
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

const (
	// quantisedNorm is the Euclidean norm to which each vector is scaled before it is rounded. It is just
	// below 2¹⁵, so that each element fits an int16, and a dot product of two vectors fits an int32.
	quantisedNorm = 32700
	// squaredNormEpsilon is added to a vector's sum of squares. It outweighs any squares that
	// underflowed, so that the norm is never underestimated.
	squaredNormEpsilon = 1e-30
	// maxVectorsPerCall is the most rows or columns that one call of a quantisation loop handles. It is
	// the length of the arrays in the loops' argument.
	maxVectorsPerCall = 32
)

// isSquaredNormInRange reports whether a vector's sum of squares has neither underflowed nor overflowed
// in float32.
func isSquaredNormInRange(squares float32) bool {
	return squares > squaredNormEpsilon && squares <= math.MaxFloat32
}

// quantisationKernels holds the quantisation loops of one instruction set. The loops for columns are
// indexed by the number of columns divided by 16, which is 1 or 2.
type quantisationKernels struct {
	measureRows, roundRows       func(a *rounding)
	measureColumns, roundColumns [3]func(a *rounding)
}

var loops = isa.Table[quantisationKernels]{isa.Generic: {
	(*rounding).measureRows, (*rounding).roundRows,
	[3]func(*rounding){nil, func(a *rounding) { a.measureColumns(16) }, func(a *rounding) { a.measureColumns(32) }},
	[3]func(*rounding){nil, func(a *rounding) { a.roundColumns(16) }, func(a *rounding) { a.roundColumns(32) }},
}}

// rounding is the argument of the quantisation loops. A measure loop computes the norms and scales of
// some vectors, and then a round loop converts the vectors to integers. Strides are in bytes.
// internal/gen depends on the layout.
type rounding struct {
	squares, scales, units [maxVectorsPerCall]float32 // for each vector: its sum of squares, and its quantisation and dequantisation scales

	src, dst unsafe.Pointer
	n        uintptr // the number of rows, at least 1; for columns, the complete pairs in each column
	dstStep  uintptr

	// These fields describe source rows, which are srcStep bytes apart. A row has runs runs. Each run has
	// groups groups of 16 elements, and is followed by a gap of gap bytes.
	srcStep, runs, groups, gap uintptr
	// offsets points to the byte offset of each element of a source column. odd is 1 if an unpaired
	// element follows the column's n pairs.
	offsets unsafe.Pointer
	odd     uintptr

	radius, leastSquares float32
	regular              float32 // counts the sums of squares, in complete groups of 16, that are in float32's range
}

// elementGroup returns the i-th group of 16 consecutive elements in a source row.
func (a *rounding) elementGroup(row, i uintptr) *[tensor.MaxVectorFloats]float32 {
	return (*[tensor.MaxVectorFloats]float32)(unsafe.Add(a.src, int(row*a.srcStep+64*i+i/a.groups*a.gap)))
}

func (a *rounding) measureRows() {
	for row := range a.n {
		var squares tensor.LaneSums
		for i := range a.runs * a.groups {
			for lane, v := range a.elementGroup(row, i) {
				squares[lane] = isa.FMA(v, v, squares[lane])
			}
		}
		a.squares[row] = squares.Total()
	}
	a.computeScales(tensor.RoundUp16(int(a.n)))
}

// computeScales derives the quantisation and dequantisation scales of n vectors from their sums of
// squares. It also counts the sums that are in float32's range.
func (a *rounding) computeScales(n int) {
	a.regular = 0
	for i, squares := range a.squares[:n] {
		length := float32(math.Sqrt(float64(squares + a.leastSquares)))
		a.scales[i], a.units[i] = a.radius/length, length/a.radius
		a.regular += float32(isa.BoolToUintptr(isSquaredNormInRange(squares)))
	}
}

func quantiseValue(v, scale float32) int16 { return int16(math.RoundToEven(float64(v * scale))) }

func (a *rounding) roundRows() {
	groups := a.runs * a.groups
	for row := range a.n {
		dst := unsafe.Slice((*[tensor.MaxVectorFloats]int16)(unsafe.Add(a.dst, row*a.dstStep)), groups)
		for i := range groups {
			for lane, v := range a.elementGroup(row, i) {
				dst[i][lane] = quantiseValue(v, a.scales[row])
			}
		}
		*isa.Float32At(a.dst, row*a.dstStep+32*groups, 0) = a.units[row]
	}
}

func (a *rounding) elementOffsets() []uintptr {
	return unsafe.Slice((*uintptr)(a.offsets), 2*a.n+a.odd)
}

// measureColumns computes the norms and scales of n columns. It sums the squares of the even and of the
// odd elements in separate FMA chains. All-zero columns are common after a ReLU. They get a sum of
// squares of 1, so that they do not take the slow float64 path for underflows.
func (a *rounding) measureColumns(n int) {
	for j := range n {
		var squares [2]float32
		empty := true
		for i, offset := range a.elementOffsets() {
			v := *isa.Float32At(a.src, offset, j)
			squares[i%2], empty = isa.FMA(v, v, squares[i%2]), empty && v == 0
		}
		a.squares[j] = squares[0] + squares[1]
		if empty {
			a.squares[j] = 1
		}
	}
	a.computeScales(n)
}

func (a *rounding) roundColumns(n int) {
	offsets, pairs := a.elementOffsets(), a.n+a.odd
	for j := range n {
		for k := range pairs {
			var pair [2]int16
			for i, offset := range offsets[2*k : min(int(2*k+2), len(offsets))] {
				pair[i] = quantiseValue(*isa.Float32At(a.src, offset, j), a.scales[j])
			}
			*(*[2]int16)(unsafe.Pointer(isa.Float32At(a.dst, k*a.dstStep, j))) = pair
		}
		*isa.Float32At(a.dst, pairs*a.dstStep, j) = a.units[j]
	}
}

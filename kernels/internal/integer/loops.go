package integer

import (
	"math"
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

const (
	// targetInt16VectorNorm is the Euclidean norm to which each vector is scaled before it is rounded. It is
	// just below 2¹⁵, so that each element fits an int16, and a dot product of two vectors fits an int32.
	targetInt16VectorNorm = 32700
	// squaredNormEpsilon is added to a vector's sum of squares. It outweighs any squares that
	// underflowed, so that the norm is never underestimated.
	squaredNormEpsilon = 1e-30
	// maxRowsOrColumnsPerCall is the most rows or columns that one call of a quantisation loop handles. It is
	// the length of the arrays in the loops' argument.
	maxRowsOrColumnsPerCall = 32
)

// isSquaredNormInRange reports whether a vector's sum of squares has neither underflowed nor overflowed
// in float32.
func isSquaredNormInRange(squares float32) bool {
	return squares > squaredNormEpsilon && squares <= math.MaxFloat32
}

// quantisationKernels holds the quantisation loops of one instruction set. The loops for columns are
// indexed by the number of columns divided by 16, which is 1 or 2.
type quantisationKernels struct {
	computeRowScales, quantiseRows       func(a *rounding)
	computeColumnScales, quantiseColumns [3]func(a *rounding)
}

var loops = isa.Table[quantisationKernels]{isa.Generic: {
	(*rounding).measureRows, (*rounding).roundRows,
	[3]func(*rounding){nil, func(a *rounding) { a.measureColumns(16) }, func(a *rounding) { a.measureColumns(32) }},
	[3]func(*rounding){nil, func(a *rounding) { a.roundColumns(16) }, func(a *rounding) { a.roundColumns(32) }},
}}

// rounding is the argument of the quantisation loops. One loop computes the norms and scales of
// some vectors, and then a second loop converts the vectors to integers. Strides are in bytes.
// internal/gen depends on the layout.
type rounding struct {
	squaredNorms, quantisationScales, dequantisationScales [maxRowsOrColumnsPerCall]float32 // for each vector: its sum of squares, and its quantisation and dequantisation scales

	src, dst          unsafe.Pointer
	numRowsOrRowPairs uintptr // the number of rows, at least 1; for columns, the complete pairs in each column
	dstRowStride      uintptr

	// These fields describe source rows, which are srcRowStride bytes apart. A row has runsPerRow
	// contiguous runs. Each run has 16·runLengthDiv16 elements, and is followed by a gap of runGapBytes.
	srcRowStride, runsPerRow, runLengthDiv16, runGapBytes uintptr
	// srcRowOffsets points to the byte offset of each element of a source column. hasUnpairedLastRow is
	// 1 if an unpaired element follows the column's complete pairs.
	srcRowOffsets      unsafe.Pointer
	hasUnpairedLastRow uintptr

	targetNorm, squaredNormEpsilon float32
	numNormsInRange                float32 // counts the sums of squares, in complete groups of 16, that are in float32's range
}

// elementGroup returns the i-th group of 16 consecutive elements in a source row.
func (a *rounding) elementGroup(row, i uintptr) *[tensor.MaxVectorFloats]float32 {
	return (*[tensor.MaxVectorFloats]float32)(unsafe.Add(a.src, int(row*a.srcRowStride+64*i+i/a.runLengthDiv16*a.runGapBytes)))
}

func (a *rounding) measureRows() {
	for row := range a.numRowsOrRowPairs {
		var squares tensor.LaneSums
		for i := range a.runsPerRow * a.runLengthDiv16 {
			for lane, v := range a.elementGroup(row, i) {
				squares[lane] = isa.FMA(v, v, squares[lane])
			}
		}
		a.squaredNorms[row] = squares.Total()
	}
	a.computeScales(tensor.RoundUp16(int(a.numRowsOrRowPairs)))
}

// computeScales derives the quantisation and dequantisation scales of n vectors from their sums of
// squares. It also counts the sums that are in float32's range.
func (a *rounding) computeScales(n int) {
	a.numNormsInRange = 0
	for i, squares := range a.squaredNorms[:n] {
		length := float32(math.Sqrt(float64(squares + a.squaredNormEpsilon)))
		a.quantisationScales[i], a.dequantisationScales[i] = a.targetNorm/length, length/a.targetNorm
		a.numNormsInRange += float32(isa.BoolToUintptr(isSquaredNormInRange(squares)))
	}
}

func quantiseValue(v, scale float32) int16 { return int16(math.RoundToEven(float64(v * scale))) }

func (a *rounding) roundRows() {
	groups := a.runsPerRow * a.runLengthDiv16
	for row := range a.numRowsOrRowPairs {
		dst := unsafe.Slice((*[tensor.MaxVectorFloats]int16)(unsafe.Add(a.dst, row*a.dstRowStride)), groups)
		for i := range groups {
			for lane, v := range a.elementGroup(row, i) {
				dst[i][lane] = quantiseValue(v, a.quantisationScales[row])
			}
		}
		*isa.Float32At(a.dst, row*a.dstRowStride+32*groups, 0) = a.dequantisationScales[row]
	}
}

func (a *rounding) elementOffsets() []uintptr {
	return unsafe.Slice((*uintptr)(a.srcRowOffsets), 2*a.numRowsOrRowPairs+a.hasUnpairedLastRow)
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
		a.squaredNorms[j] = squares[0] + squares[1]
		if empty {
			a.squaredNorms[j] = 1
		}
	}
	a.computeScales(n)
}

func (a *rounding) roundColumns(n int) {
	offsets, pairs := a.elementOffsets(), a.numRowsOrRowPairs+a.hasUnpairedLastRow
	for j := range n {
		for k := range pairs {
			var pair [2]int16
			for i, offset := range offsets[2*k : min(int(2*k+2), len(offsets))] {
				pair[i] = quantiseValue(*isa.Float32At(a.src, offset, j), a.quantisationScales[j])
			}
			*(*[2]int16)(unsafe.Pointer(isa.Float32At(a.dst, k*a.dstRowStride, j))) = pair
		}
		*isa.Float32At(a.dst, pairs*a.dstRowStride, j) = a.dequantisationScales[j]
	}
}

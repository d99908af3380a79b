package integer

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// MaxQuantisedVectorLength is the most elements that a quantised vector may have. At this length the relative
// quantisation error, √(depth/12)/targetInt16VectorNorm, reaches the error of bfloat16.
const MaxQuantisedVectorLength = 1 << 16

// ShouldQuantise reports whether a layer is large enough to gain from 16-bit integers.
// The layer computes the given number of outputs, each a sum of depth products,
// and reads its inputs in contiguous runs of runLength elements. Quantising the
// inputs and rescaling the outputs must cost little compared with the products.
// The answer changes the results' bits, so it does not depend on the CPU.
func ShouldQuantise(runLength, depth, outputs int) bool {
	return runLength%tensor.MaxVectorFloats == 0 && outputs%tensor.MaxVectorFloats == 0 && depth <= MaxQuantisedVectorLength && depth*outputs >= breakEvenProductsPerConversion*(depth+outputs)
}

// breakEvenProductsPerConversion is how many products must run in integers instead of float32 to save the
// time of quantising one input or rescaling one output. Changing it changes which layers use integers, and so
// changes their results.
const breakEvenProductsPerConversion = 24

// NumInt16Pairs returns how many pairs of int16 hold depth integers. If depth is odd, a zero pads the last pair.
func NumInt16Pairs(depth int) int { return (depth + 1) / 2 }

// QuantisedVectorSizeInFloats returns the size of a quantised vector of depth elements, in float32 words: the
// pairs of int16, followed by the dequantisation scale.
func QuantisedVectorSizeInFloats(depth int) int { return NumInt16Pairs(depth) + 1 }

// QuantisedRowStride returns the stride between quantised rows of depth elements, in float32 words.
func QuantisedRowStride(depth int) int { return NumInt16Pairs(depth) + 8 }

// A VectorsToQuantise describes float32 vectors to quantise. It has NumVectors vectors,
// and each vector consists of RunsPerVector runs of RunLength elements. The
// runs are RunStride floats apart. If the vectors are rows, they are RowStride
// floats apart, and the elements of a run are contiguous. If they are columns,
// the vectors are adjacent, and the elements of a run are RowStride floats
// apart.
type VectorsToQuantise struct {
	Data                     unsafe.Pointer
	NumVectors, RowStride    int
	RunsPerVector, RunStride int
	RunLength                int
}

// NewSingleRunVectors returns a VectorsToQuantise of vectors to quantise that each consist of a
// single run of depth elements.
func NewSingleRunVectors(data unsafe.Pointer, numVectors, rowStride, depth int) VectorsToQuantise {
	return VectorsToQuantise{Data: data, NumVectors: numVectors, RowStride: rowStride, RunsPerVector: 1, RunLength: depth}
}

// VectorLength returns the number of elements in each vector of the matrix.
func (m *VectorsToQuantise) VectorLength() int { return m.RunsPerVector * m.RunLength }

// A quantiser holds the arguments and the offset table of the quantisation loops. Each thread has its
// own.
type quantiser struct {
	rounding
	columnOffsets         []uintptr // byte offset of each element of a column; rounding.srcRowOffsets points here
	columnOffsetsCacheKey [4]int    // the strides and run counts of the matrix for which columnOffsets was built
}

var quantisers = threads.NewLocal[quantiser]()

// l1BudgetFloats is about how many elements are quantised at a time. They must stay in the L1 cache
// between the pass that computes their norms and the pass that rounds them.
const l1BudgetFloats = 4 << 10

// QuantiseRows quantises each row of m to 16-bit integers. The length of m's runs must
// be a multiple of 16. The rows in dst have the stride that QuantisedRowStride
// returns.
func QuantiseRows(th *threads.Thread, dst []float32, m VectorsToQuantise) {
	q, v, pitch := quantisers.Of(th), loops.Active(), QuantisedRowStride(m.VectorLength())
	q.targetNorm, q.squaredNormEpsilon, q.srcRowStride, q.dstRowStride = targetInt16VectorNorm, squaredNormEpsilon, uintptr(4*m.RowStride), uintptr(4*pitch)
	q.runsPerRow, q.runLengthDiv16, q.runGapBytes = uintptr(m.RunsPerVector), uintptr(m.RunLength/tensor.MaxVectorFloats), uintptr(4*(m.RunStride-m.RunLength))
	rowsPerCall := min(max(l1BudgetFloats/m.VectorLength()&^3, 4), maxRowsOrColumnsPerCall)
	for first := 0; first < m.NumVectors; first += rowsPerCall {
		n := min(rowsPerCall, m.NumVectors-first)
		q.src, q.dst, q.numRowsOrRowPairs = unsafe.Add(m.Data, 4*first*m.RowStride), unsafe.Pointer(&dst[first*pitch:][:n*pitch][0]), uintptr(n)
		v.computeRowScales(&q.rounding)
		q.fixOutOfRangeScalesInFloat64(&m, n, m.RowStride, 1)
		v.quantiseRows(&q.rounding)
	}
	q.src, q.dst = nil, nil
}

// QuantiseColumns quantises each column of m to 16-bit integers. The number of columns must be a multiple of 16.
// Row (pixel) k of dst receives the k-th pair of integers of each column, and the last row receives the
// dequantisation scales. dst may overwrite m in place if its pitch is m.RowStride.
func QuantiseColumns(th *threads.Thread, dst tensor.Maps, m VectorsToQuantise) {
	q, v := quantisers.Of(th), loops.Active()
	q.buildColumnOffsets(&m)
	q.targetNorm, q.squaredNormEpsilon, q.dstRowStride = targetInt16VectorNorm, squaredNormEpsilon, uintptr(4*dst.Pitch)
	q.srcRowOffsets, q.numRowsOrRowPairs, q.hasUnpairedLastRow = unsafe.Pointer(&q.columnOffsets[0]), uintptr(m.VectorLength()/2), uintptr(m.VectorLength()%2)
	dst.CheckSize("integer.Columns", "dst", QuantisedVectorSizeInFloats(m.VectorLength()), m.NumVectors)
	for first := 0; first < m.NumVectors; first += maxRowsOrColumnsPerCall {
		n := min(maxRowsOrColumnsPerCall, m.NumVectors-first)
		q.src, q.dst = unsafe.Add(m.Data, 4*first), dst.Address(0, first)
		v.computeColumnScales[n/tensor.MaxVectorFloats](&q.rounding)
		q.fixOutOfRangeScalesInFloat64(&m, n, 1, m.RowStride)
		v.quantiseColumns[n/tensor.MaxVectorFloats](&q.rounding)
	}
	q.src, q.dst = nil, nil
}

// buildColumnOffsets fills columnOffsets with the byte offset of each element of a column of m. It keeps
// the existing table if m's layout has not changed.
func (q *quantiser) buildColumnOffsets(m *VectorsToQuantise) {
	if shape := [4]int{m.RowStride, m.RunsPerVector, m.RunStride, m.RunLength}; q.columnOffsetsCacheKey != shape {
		q.columnOffsetsCacheKey, q.columnOffsets = shape, q.columnOffsets[:0]
		for run := range m.RunsPerVector {
			for i := range m.RunLength {
				q.columnOffsets = append(q.columnOffsets, uintptr(4*(run*m.RunStride+i*m.RowStride)))
			}
		}
	}
}

// minVectorNorm is the lower clamp for a vector's norm. It keeps the quantisation scale finite, and
// keeps the dequantisation scale from becoming subnormal.
const minVectorNorm = 1e-33

// Constants returns the constants of the quantisation, by the names that the GPU's kernels use.
func Constants() map[string]any {
	return map[string]any{"TARGET_NORM": float32(targetInt16VectorNorm), "SQUARED_NORM_EPSILON": float32(squaredNormEpsilon), "MIN_NORM": minVectorNorm}
}

// fixOutOfRangeScalesInFloat64 corrects the quantisation scales of those of the n vectors whose sum of
// squares has overflowed or underflowed in float32.
func (q *quantiser) fixOutOfRangeScalesInFloat64(m *VectorsToQuantise, n, vectorStep, elementStep int) {
	if q.numNormsInRange >= float32(tensor.RoundUp16(n)) {
		return
	}
	for j, squares := range q.squaredNorms[:n] {
		if isSquaredNormInRange(squares) {
			continue
		}
		var sum float64
		for run := range m.RunsPerVector {
			first := uintptr(4 * (j*vectorStep + run*m.RunStride))
			for i := range m.RunLength {
				v := float64(*isa.Float32At(q.src, first, i*elementStep))
				sum += float64(v * v)
			}
		}
		length := max(math.Sqrt(sum), minVectorNorm)
		q.quantisationScales[j], q.dequantisationScales[j] = float32(targetInt16VectorNorm/length), float32(length/targetInt16VectorNorm)
		if math.IsInf(length, 0) {
			q.dequantisationScales[j] = float32(math.NaN()) // the quantised values are undefined, so all their products must become NaN
		}
	}
}

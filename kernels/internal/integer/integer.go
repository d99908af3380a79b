package integer

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// MaxDepth is the most elements that a quantised vector may have. At this length the relative
// quantisation error, √(depth/12)/quantisedNorm, reaches the error of bfloat16.
const MaxDepth = 1 << 16

// Pays reports whether a layer is large enough to gain from 16-bit integers.
// The layer computes the given number of outputs, each a sum of depth products,
// and reads its inputs in contiguous runs of runLength elements. Quantising the
// inputs and rescaling the outputs must cost little compared with the products.
// The answer changes the results' bits, so it does not depend on the CPU.
func Pays(runLength, depth, outputs int) bool {
	return runLength%tensor.VectorGroup == 0 && outputs%tensor.VectorGroup == 0 && depth <= MaxDepth && depth*outputs >= breakEvenProducts*(depth+outputs)
}

// breakEvenProducts is how many products must run in integers instead of float32 to save the time of
// quantising one input or rescaling one output. Changing it changes which layers use integers, and so
// changes their results.
const breakEvenProducts = 24

// Pairs returns how many pairs of int16 hold depth integers. If depth is odd, a zero pads the last pair.
func Pairs(depth int) int { return (depth + 1) / 2 }

// Floats returns the size of a quantised vector of depth elements, in float32 words: the pairs of int16,
// followed by the dequantisation scale.
func Floats(depth int) int { return Pairs(depth) + 1 }

// Pitch returns the stride between quantised rows of depth elements, in float32 words.
func Pitch(depth int) int { return Pairs(depth) + 8 }

// A Matrix describes float32 vectors to quantise. It has NumVectors vectors,
// and each vector consists of RunsPerVector runs of RunLength elements. The
// runs are RunStride floats apart. If the vectors are rows, they are RowStride
// floats apart, and the elements of a run are contiguous. If they are columns,
// the vectors are adjacent, and the elements of a run are RowStride floats
// apart.
type Matrix struct {
	First         unsafe.Pointer
	N, Step       int
	Runs, RunStep int
	Run           int
}

// Plain returns a SourceMatrix of vectors to quantise that each consist of a
// single run of depth elements.
func Plain(data unsafe.Pointer, numVectors, rowStride, depth int) Matrix {
	return Matrix{First: data, N: numVectors, Step: rowStride, Runs: 1, Run: depth}
}

// VectorLength returns the number of elements in each vector of the matrix.
func (m *Matrix) VectorLength() int { return m.Runs * m.Run }

// A quantiser holds the arguments and the offset table of the quantisation loops. Each thread has its
// own.
type quantiser struct {
	rounding
	columnOffsets []uintptr // byte offset of each element of a column; rounding.offsets points here
	offsetsLayout [4]int    // the strides and run counts of the matrix for which columnOffsets was built
}

var quantisers = threads.NewLocal[quantiser]()

// l1BudgetFloats is about how many elements are quantised at a time. They must stay in the L1 cache
// between the pass that computes their norms and the pass that rounds them.
const l1BudgetFloats = 4 << 10

// Rows quantises each row of m to 16-bit integers. The length of m's runs must
// be a multiple of 16. The rows in dst have the stride that QuantisedRowStride
// returns.
func Rows(th *threads.Thread, dst []float32, m Matrix) {
	q, v, pitch := quantisers.Of(th), loops.Active(), Pitch(m.VectorLength())
	q.radius, q.leastSquares, q.srcStep, q.dstStep = quantisedNorm, squaredNormEpsilon, uintptr(4*m.Step), uintptr(4*pitch)
	q.runs, q.groups, q.gap = uintptr(m.Runs), uintptr(m.Run/tensor.VectorGroup), uintptr(4*(m.RunStep-m.Run))
	rowsPerCall := min(max(l1BudgetFloats/m.VectorLength()&^3, 4), maxVectorsPerCall)
	for first := 0; first < m.N; first += rowsPerCall {
		n := min(rowsPerCall, m.N-first)
		q.src, q.dst, q.n = unsafe.Add(m.First, 4*first*m.Step), unsafe.Pointer(&dst[first*pitch:][:n*pitch][0]), uintptr(n)
		v.measureRows(&q.rounding)
		q.recomputeScalesInFloat64(&m, n, m.Step, 1)
		v.roundRows(&q.rounding)
	}
	q.src, q.dst = nil, nil
}

// Columns quantises each column of m to 16-bit integers. The number of columns must be a multiple of 16.
// Row (pixel) k of dst receives the k-th pair of integers of each column, and the last row receives the
// dequantisation scales. dst may overwrite m in place if its pitch is m.RowStride.
func Columns(th *threads.Thread, dst tensor.Maps, m Matrix) {
	q, v := quantisers.Of(th), loops.Active()
	q.buildColumnOffsets(&m)
	q.radius, q.leastSquares, q.dstStep = quantisedNorm, squaredNormEpsilon, uintptr(4*dst.Pitch)
	q.offsets, q.n, q.odd = unsafe.Pointer(&q.columnOffsets[0]), uintptr(m.VectorLength()/2), uintptr(m.VectorLength()%2)
	dst.Check("integer.Columns", "dst", Floats(m.VectorLength()), m.N)
	for first := 0; first < m.N; first += maxVectorsPerCall {
		n := min(maxVectorsPerCall, m.N-first)
		q.src, q.dst = unsafe.Add(m.First, 4*first), dst.At(0, first)
		v.measureColumns[n/tensor.VectorGroup](&q.rounding)
		q.recomputeScalesInFloat64(&m, n, 1, m.Step)
		v.roundColumns[n/tensor.VectorGroup](&q.rounding)
	}
	q.src, q.dst = nil, nil
}

// buildColumnOffsets fills columnOffsets with the byte offset of each element of a column of m. It keeps
// the existing table if m's layout has not changed.
func (q *quantiser) buildColumnOffsets(m *Matrix) {
	if shape := [4]int{m.Step, m.Runs, m.RunStep, m.Run}; q.offsetsLayout != shape {
		q.offsetsLayout, q.columnOffsets = shape, q.columnOffsets[:0]
		for run := range m.Runs {
			for i := range m.Run {
				q.columnOffsets = append(q.columnOffsets, uintptr(4*(run*m.RunStep+i*m.Step)))
			}
		}
	}
}

// minVectorNorm is the lower clamp for a vector's norm. It keeps the quantisation scale finite, and
// keeps the dequantisation scale from becoming subnormal.
const minVectorNorm = 1e-33

// recomputeScalesInFloat64 corrects the quantisation scales of those of the n vectors whose sum of
// squares has overflowed or underflowed in float32.
func (q *quantiser) recomputeScalesInFloat64(m *Matrix, n, vectorStep, elementStep int) {
	if q.regular >= float32(tensor.Round16(n)) {
		return
	}
	for j, squares := range q.squares[:n] {
		if isSquaredNormInRange(squares) {
			continue
		}
		var sum float64
		for run := range m.Runs {
			first := uintptr(4 * (j*vectorStep + run*m.RunStep))
			for i := range m.Run {
				v := float64(*isa.At(q.src, first, i*elementStep))
				sum += float64(v * v)
			}
		}
		length := max(math.Sqrt(sum), minVectorNorm)
		q.scales[j], q.units[j] = float32(quantisedNorm/length), float32(length/quantisedNorm)
		if math.IsInf(length, 0) {
			q.units[j] = float32(math.NaN()) // the quantised values are undefined, so all their products must become NaN
		}
	}
}

package integer

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// MaxDepth is the most elements of a vector. Its relative error, √(depth/12)/radius, is then that of bfloat16.
const MaxDepth = 1 << 16

// Pays reports whether a layer multiplies integers. It has sums of depth products, each over whole runs
// of inputs, for some outputs. Rounding the inputs and scaling the outputs must cost little beside the
// products. This decides bits, so it is the same for all processors.
func Pays(run, depth, outputs int) bool {
	return run%tensor.VectorGroup == 0 && outputs%tensor.VectorGroup == 0 && depth <= MaxDepth && depth*outputs >= overhead*(depth+outputs)
}

// overhead is how many integer products save the time that rounding an input or scaling an output takes.
const overhead = 24

// Pairs returns how many pairs hold depth integers. The last may be filled with a zero.
func Pairs(depth int) int { return (depth + 1) / 2 }

// Floats returns the memory of a rounded vector.
func Floats(depth int) int { return Pairs(depth) + 1 }

// Pitch returns the floats from a rounded row to the next.
func Pitch(depth int) int { return Pairs(depth) + 8 }

// A Matrix is N vectors, each of which has Runs runs of Run elements. Steps are in floats. As rows, the
// vectors are Step apart, and the elements of a run are contiguous. As columns it is the other way round.
type Matrix struct {
	First         unsafe.Pointer
	N, Step       int
	Runs, RunStep int
	Run           int
}

// Plain returns a matrix with one run of depth elements.
func Plain(first unsafe.Pointer, n, step, depth int) Matrix {
	return Matrix{First: first, N: n, Step: step, Runs: 1, Run: depth}
}

// Depth returns the elements of a vector.
func (m *Matrix) Depth() int { return m.Runs * m.Run }

// A rounder is a thread's state.
type rounder struct {
	rounding
	table  []uintptr // the memory of offsets
	listed [4]int    // the steps and runs that table describes
}

var rounders = threads.NewLocal[rounder]()

// batchFloats is about how many elements stay in the first-level cache between their two passes.
const batchFloats = 4 << 10

// Rows rounds the rows of m, whose runs are multiples of 16. Row r begins at dst[r·Pitch].
func Rows(th *threads.Thread, dst []float32, m Matrix) {
	r, v, pitch := rounders.Of(th), loops.Active(), Pitch(m.Depth())
	r.radius, r.leastSquares, r.srcStep, r.dstStep = radius, leastSquares, uintptr(4*m.Step), uintptr(4*pitch)
	r.runs, r.groups, r.gap = uintptr(m.Runs), uintptr(m.Run/tensor.VectorGroup), uintptr(4*(m.RunStep-m.Run))
	most := min(max(batchFloats/m.Depth()&^3, 4), batch)
	for first := 0; first < m.N; first += most {
		n := min(most, m.N-first)
		r.src, r.dst, r.n = unsafe.Add(m.First, 4*first*m.Step), unsafe.Pointer(&dst[first*pitch:][:n*pitch][0]), uintptr(n)
		v.measureRows(&r.rounding)
		r.rescue(&m, n, m.Step, 1)
		v.roundRows(&r.rounding)
	}
	r.src, r.dst = nil, nil
}

// Columns rounds the columns of m, of which there is a multiple of 16. A pixel of dst gets a pair of
// each column, and the last one the units. dst may begin at m.First if its pitch is m.Step.
func Columns(th *threads.Thread, dst tensor.Maps, m Matrix) {
	r, v := rounders.Of(th), loops.Active()
	r.list(&m)
	r.radius, r.leastSquares, r.dstStep = radius, leastSquares, uintptr(4*dst.Pitch)
	r.offsets, r.n, r.odd = unsafe.Pointer(&r.table[0]), uintptr(m.Depth()/2), uintptr(m.Depth()%2)
	dst.Check("integer.Columns", "dst", Floats(m.Depth()), m.N)
	for first := 0; first < m.N; first += batch {
		n := min(batch, m.N-first)
		r.src, r.dst = unsafe.Add(m.First, 4*first), dst.At(0, first)
		v.measureColumns[n/tensor.VectorGroup](&r.rounding)
		r.rescue(&m, n, 1, m.Step)
		v.roundColumns[n/tensor.VectorGroup](&r.rounding)
	}
	r.src, r.dst = nil, nil
}

// list sets table to the offset of each element of a column.
func (r *rounder) list(m *Matrix) {
	if shape := [4]int{m.Step, m.Runs, m.RunStep, m.Run}; r.listed != shape {
		r.listed, r.table = shape, r.table[:0]
		for run := range m.Runs {
			for i := range m.Run {
				r.table = append(r.table, uintptr(4*(run*m.RunStep+i*m.Step)))
			}
		}
	}
}

// leastLength keeps the scale finite, and the unit normal.
const leastLength = 1e-33

// rescue measures those of the n vectors again, in float64, whose squares have left the range of float32.
func (r *rounder) rescue(m *Matrix, n, vectorStep, elementStep int) {
	if r.regular >= float32(tensor.Round16(n)) {
		return
	}
	for j, squares := range r.squares[:n] {
		if inRange(squares) {
			continue
		}
		var sum float64
		for run := range m.Runs {
			first := uintptr(4 * (j*vectorStep + run*m.RunStep))
			for i := range m.Run {
				v := float64(*isa.At(r.src, first, i*elementStep))
				sum += float64(v * v)
			}
		}
		length := max(math.Sqrt(sum), leastLength)
		r.scales[j], r.units[j] = float32(radius/length), float32(length/radius)
		if math.IsInf(length, 0) {
			r.units[j] = float32(math.NaN()) // the integers are undefined
		}
	}
}

package lowrank

import (
	"slices"
	"unsafe"

	"convoy/kernels"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

// A State is the optimizer's state for one matrix of weights. It starts as zeros.
type State struct {
	Shape
	// Bases holds P and Q. Its length is at least Shape.Len.
	Bases []float32
	// Momentum holds Mᵀ. Its length is at least Columns·Rank.
	Momentum []float32
}

// ScratchFloats returns how many floats of scratch memory a thread needs to update a matrix.
func (s Shape) ScratchFloats() int {
	rank := tensor.RoundUp16(s.Rank)
	return max(rank*(6*(s.Rows+s.Columns)+8*rank), s.descendScratchFloats())
}

// MACs returns about how many multiply-adds Advance and Descend take together.
func (s Shape) MACs() int64 {
	return int64(s.Rank) * (int64(s.Rows)*int64(s.Columns) + 8*int64(s.Len()))
}

// CurrentBases returns the bases with which the next sketch must be computed. stored is State.Bases, or
// nil if there is no state yet. Before the first step, the result is a new slice with random bases.
func (s Shape) CurrentBases(stored []float32) []float32 {
	if stored != nil && slices.ContainsFunc(stored[:s.Len()], func(v float32) bool { return v != 0 }) {
		return stored[:s.Len()]
	}
	w, pool := newWorkspace(s.Rank, s.ScratchFloats())
	defer scratchPools.Put(pool)
	p, q, isOwn := w.zeros(s.Rows), w.zeros(s.Columns), make([]bool, s.Rank)
	w.orthonormalise(p, isOwn)
	w.orthonormalise(q, isOwn)
	bases := make([]float32, s.Len())
	s.storeBases(w, bases, p, q)
	return bases
}

func (s Shape) storeBases(w workspace, bases []float32, p, q gemm.Matrix) {
	storedP, storedQ := s.split(bases)
	w.store(storedP, p)
	for i, v := range storedP {
		storedP[i] = flushTiny(v)
	}
	w.storeTransposed(storedQ, q)
}

// Advance adds scale·sketch to the momentum, which decays by the factor beta, and turns the bases
// towards the new momentum. It runs on the caller's goroutine. It sets hasMomentum[k] to whether the
// momentum has a part in direction k, which is not so if its rank is less than Rank.
func (s State) Advance(sketch []float32, scale, beta float32, hasMomentum []bool) {
	tensor.CheckLength("lowrank.Advance", "sketch", len(sketch), s.Len())
	tensor.CheckLength("lowrank.Advance", "hasMomentum", len(hasMomentum), s.Rank)
	storedP, storedQ := s.split(s.CurrentBases(s.Bases))
	y, z := s.split(sketch)
	w, pool := newWorkspace(s.Rank, s.ScratchFloats())
	defer scratchPools.Put(pool)
	// The workspace's matrices have a column for each direction, so q is Qᵀ. The new momentum is
	// N = p·insideᵀ + outside·qᵀ, where outside is orthogonal to p.
	p, q := w.load(storedP), w.loadTransposed(storedQ)
	inside := w.loadTransposed(z)
	for row := range inside.Rows {
		sums := inside.V[row*inside.Pitch:][:s.Rank]
		for k, earlier := range s.Momentum[row*s.Rank:][:s.Rank] {
			sums[k] = flushTiny(float32(scale*sums[k]) + float32(beta*earlier))
		}
	}
	outside := w.load(y)
	multiply(outside.V, scale)
	overlap := w.innerProducts(p, outside)
	multiply(overlap.V, -1)
	w.combineColumns(outside, p, overlap, true)

	newP := w.allocate(s.Rows)
	copy(newP.V, outside.V)
	w.combineColumns(newP, p, w.innerProducts(inside, q), true)
	w.orthonormalise(newP, hasMomentum)

	momentum := w.allocate(s.Columns)
	w.combineColumns(momentum, inside, w.innerProducts(p, newP), false)
	w.combineColumns(momentum, q, w.innerProducts(outside, newP), true)
	w.store(s.Momentum, momentum)
	w.orthonormalise(momentum, hasMomentum)
	if !slices.Contains(hasMomentum, true) { // the momentum is zero, or it has overflowed
		clear(s.Momentum[:s.Columns*s.Rank])
	}
	s.storeBases(w, s.Bases, newP, momentum)
}

func multiply(v []float32, factor float32) {
	for i := range v {
		v[i] *= factor
	}
}

// Descend computes its product in tiles of this size, which stay in the L2 cache. The size does not
// change the results.
const tileRows, tileColumns = 126, 192

func (s Shape) descendScratchFloats() int {
	return tileRows*tileColumns + tensor.RoundUp16(s.Rank)*(tileRows+tileColumns)
}

// Descend moves some rows of the weights, beginning with firstRow, on the caller's goroutine. Call it
// after Advance. With the directions of P and Q that have momentum, it computes
//
//	weights = weights − LR·(Scale·P·Q + Decay·weights)
//
// The result does not depend on how the rows are divided among calls.
func (s State) Descend(weights []float32, firstRow int, scalars kernels.Scalars, hasMomentum []bool) {
	storedP, storedQ := s.split(s.Bases)
	empty, pool := newWorkspace(s.Rank, s.descendScratchFloats())
	defer scratchPools.Put(pool)
	loop := new(elementwise.Rows)
	for row, rows := 0, len(weights)/s.Columns; row < rows; row += tileRows {
		w := empty
		p := w.load(storedP[(firstRow+row)*s.Rank:][:min(tileRows, rows-row)*s.Rank])
		for k, moves := range hasMomentum {
			for i := 0; !moves && i < p.Rows; i++ {
				p.V[i*p.Pitch+k] = 0
			}
		}
		for column := 0; column < s.Columns; column += tileColumns {
			tile, columns := w, min(tileColumns, s.Columns-column)
			step := tile.Product(p, tile.PackPanels(tensor.Maps{V: storedQ[column:], Pitch: s.Columns}, s.Rank, columns))
			target := unsafe.Pointer(&weights[row*s.Columns+column])
			*loop = elementwise.Rows{
				X: target, XRowStride: uintptr(4 * s.Columns),
				G: unsafe.Pointer(&step.V[0]), GRowStride: uintptr(4 * step.Pitch),
				Y: target, YRowStride: uintptr(4 * s.Columns),
				NumRows: uintptr(p.Rows), RowLength: uintptr(columns),
				Scalars: [4]float32{scalars.LR, scalars.Decay, 0, scalars.Scale},
			}
			loop.Apply(elementwise.OpUpdateDecay)
		}
	}
}

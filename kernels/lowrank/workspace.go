package lowrank

import (
	"sync"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/tensor"
)

// A workspace allocates and multiplies matrices that have one column for each of rank directions, on
// one thread. Their rows are padded with zeros to a multiple of 16 floats. Allocations from a copy of
// a workspace do not affect the original, so methods with a value receiver free their temporaries.
type workspace struct {
	gemm.Workspace
	rank int
}

// scratchPools holds one-thread pools, which are used only for their scratch memory.
var scratchPools = sync.Pool{New: func() any { return threads.NewPoolOnDemand(1) }}

// newWorkspace returns a workspace of the given number of floats, and the pool that owns its memory.
// The caller must put that pool back into scratchPools.
func newWorkspace(rank, floats int) (workspace, *threads.Pool) {
	pool := scratchPools.Get().(*threads.Pool)
	pool.Reserve(floats)
	return workspace{gemm.NewWorkspace(pool.Caller(), gemm.Active(), floats), rank}, pool
}

// allocate returns an uninitialised matrix.
func (w *workspace) allocate(rows int) gemm.Matrix {
	return w.NewMatrix(rows, tensor.RoundUp16(w.rank))
}

func (w *workspace) zeros(rows int) gemm.Matrix {
	m := w.allocate(rows)
	clear(m.V)
	return m
}

// load copies a matrix that is stored row by row, without padding.
func (w *workspace) load(v []float32) gemm.Matrix {
	return w.CopyToDenseMatrix(tensor.Maps{V: v, Pitch: w.rank}, len(v)/w.rank, w.rank)
}

// loadTransposed copies the transpose of a matrix that has rank rows.
func (w *workspace) loadTransposed(v []float32) gemm.Matrix {
	m := w.zeros(len(v) / w.rank)
	gemm.Active().TransposeTo(w.Thread, w.rank, m.Rows, v, m.Rows, m.V, m.Pitch)
	return m
}

// store is the inverse of load.
func (w *workspace) store(v []float32, m gemm.Matrix) {
	for row := range m.Rows {
		copy(v[row*w.rank:][:w.rank], m.V[row*m.Pitch:])
	}
}

// storeTransposed is the inverse of loadTransposed.
func (w *workspace) storeTransposed(v []float32, m gemm.Matrix) {
	gemm.Active().TransposeTo(w.Thread, m.Rows, w.rank, m.V, m.Pitch, v, m.Rows)
}

// innerProducts returns the rank × rank matrix aᵀ·b.
func (w *workspace) innerProducts(a, b gemm.Matrix) gemm.Matrix {
	c := w.allocate(w.rank)
	temporary := *w
	temporary.Multiply(c, a.Transposed(w.rank), temporary.PackPanels(b.Maps, b.Rows, w.rank), false)
	return c
}

// combineColumns computes c = a·square, or with add c += a·square, for a rank × rank matrix square.
func (w workspace) combineColumns(c, a, square gemm.Matrix, add bool) {
	w.Multiply(c, a, w.PackPanels(square.Maps, w.rank, w.rank), add)
}

// flushTiny rounds x to a multiple of 2⁻⁵⁴. The entries of a dead unit would otherwise decay into
// subnormal numbers, which some processors multiply 100 times as slowly.
func flushTiny(x float32) float32 { return float32(x+0x1p-30) - 0x1p-30 }

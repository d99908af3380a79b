package matrix

import "convoy/kernels/internal/tensor"

// MultiplyUpper is Multiply for a symmetric result, in little more than half of the time. It computes
// the squares of 16 × 16 on and above the diagonal. Mirror completes c.
func (w *Workspace) MultiplyUpper(c, a Matrix, b Panels, add bool) {
	for column := 0; column < b.columns; column += w.gemm.Cols {
		a.Rows = min(c.Rows, column+w.gemm.Cols)
		w.multiplyPanel(c, a, b, column, add)
	}
}

// Mirror copies the elements above the diagonal of c to those below it, including those that tiles have
// computed. So c is exactly symmetric, and all instruction sets agree. The side of c is a multiple of 16.
func (w *Workspace) Mirror(c Matrix) {
	const side = tensor.VectorGroup
	for r := side; r < c.Rows; r += side {
		w.gemm.TransposeTo(w.Thread, r, side, c.Window(r).V, c.Pitch, c.From(r).V, c.Pitch)
	}
	for r := range c.Rows {
		first := r &^ (side - 1)
		tensor.PackRow(c.From(r).V[first:r], c.From(first).V[r:], r-first, c.Pitch)
	}
}

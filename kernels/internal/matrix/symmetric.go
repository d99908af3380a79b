package matrix

import "convoy/kernels/internal/tensor"

// MultiplyUpper is like Multiply, but for a symmetric result, and takes little more than half of the
// time. It computes the 16 × 16 blocks on and above the diagonal. Call MirrorUpper afterwards to
// complete c.
func (w *Workspace) MultiplyUpper(c, a Matrix, b PackedPanels, add bool) {
	for column := 0; column < b.columns; column += w.gemm.Cols {
		a.Rows = min(c.Rows, column+w.gemm.Cols)
		w.multiplyPanel(c, a, b, column, add)
	}
}

// MirrorUpper copies the upper triangle of c to the lower triangle. It also overwrites elements below
// the diagonal that MultiplyUpper has computed. So c is exactly symmetric, and the same for all
// instruction sets. The size of c must be a multiple of 16.
func (w *Workspace) MirrorUpper(c Matrix) {
	const side = tensor.VectorGroup
	for r := side; r < c.Rows; r += side {
		w.gemm.TransposeTo(w.Thread, r, side, c.Window(r).V, c.Pitch, c.From(r).V, c.Pitch)
	}
	for r := range c.Rows {
		first := r &^ (side - 1)
		tensor.PackRow(c.From(r).V[first:r], c.From(first).V[r:], r-first, c.Pitch)
	}
}

package gemm

import "convoy/kernels/internal/tensor"

// MultiplyUpperTriangle is like Multiply, but for a symmetric result, and takes little more than half of the
// time. It computes the 16 × 16 blocks on and above the diagonal. Call MirrorUpper afterwards to
// complete c.
func (w *Workspace) MultiplyUpperTriangle(c, a Matrix, b PackedPanels, add bool) {
	for column := 0; column < b.columns; column += w.gemm.TileWidth {
		a.Rows = min(c.Rows, column+w.gemm.TileWidth)
		w.multiplyPanel(c, a, b, column, add)
	}
}

// MirrorUpper copies the upper triangle of c to the lower triangle. It also overwrites elements below
// the diagonal that MultiplyUpperTriangle has computed. So c is exactly symmetric, and the same for all
// instruction sets. The size of c must be a multiple of 16.
func (w *Workspace) MirrorUpper(c Matrix) {
	const side = tensor.MaxVectorFloats
	for r := side; r < c.Rows; r += side {
		w.gemm.TransposeTo(w.Thread, r, side, c.ChannelWindow(r).V, c.Pitch, c.FromPixel(r).V, c.Pitch)
	}
	for r := range c.Rows {
		first := r &^ (side - 1)
		tensor.PackPaddedRow(c.FromPixel(r).V[first:r], c.FromPixel(first).V[r:], r-first, c.Pitch)
	}
}

package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// If the outputs of a block's last panel fill vectors badly, its tiles are transposed: their rows are
// outputs, and their columns the run (kw, c). The sums are then [row][output][run], in the panel's memory.

// transposedPixels is from how many pixels of a call on that outweighs writing the sums without vectors.
const transposedPixels = 256

// transposedKernels returns the micro-kernels for the transposed tiles of b's last panel, or nil if these do not pay.
func (g *weightGradient) transposedKernels(b *weightBlock) *gemm.Kernels {
	s, cuts, outputs := &g.s, g.call.cuts, (b.outputs-1)%g.gemm.Cols+1
	fewerSums := outputs*tensor.Round16(b.run) < tensor.Round16(outputs)*b.run
	if !fewerSums || s.KH*s.KW == 1 || cuts[len(cuts)-1]*s.OutH()*s.OutW() < transposedPixels {
		return nil
	}
	if k := gemm.Active().Shaped(outputs, b.run); 8*k.Cost(outputs, b.run) < 7*g.gemm.Cost(b.run, outputs) {
		return k
	}
	return nil
}

// transposes reports whether the panel from output o on is transposed.
func (g *weightGradient) transposes(b *weightBlock, o int) bool {
	return b.transposed != nil && o+g.gemm.Cols >= b.outputs
}

// addTransposed is the last panel's part of addRows. The tile has the steps of x as A and of gy as B.
func (g *weightGradient) addTransposed(b *weightBlock, o, first, rows int, x pieceInputs) {
	t, k, outputs, pitch := &b.l.tile, b.transposed, b.outputs-o, tensor.Round16(b.run)
	gy, tiles := t.B, split.NewTiling(outputs, k.Rows)
	t.AStep, t.BStep = t.BStep, t.AStep
	t.ASeg, t.BSeg = 0, t.ASeg
	t.ARow, t.CRow, t.InitRow = 4, uintptr(4*pitch), uintptr(4*pitch)
	for row := range rows {
		sums := b.sums[o*b.rows*b.run+(first+row)*outputs*pitch:]
		for column := 0; column < b.run; column += k.Cols {
			t.B = unsafe.Add(x.at, 4*(row*x.row+column))
			f := &k.TileColumns[gemm.PanelWidth(b.run-column, k.Cols)/16]
			for i := 0; i < tiles.Parts; {
				r, n := tiles.Part(i)
				t.A = unsafe.Add(gy, 4*r)
				i += g.addTiles(b, f[n], tiles.Alike(i), &sums[r*pitch+column])
			}
		}
	}
	t.BSeg = 0
}

// writeTransposed copies the sums of the last panel to gw, which begins with the first of them.
func (g *weightGradient) writeTransposed(b *weightBlock, o int, gw []float32) {
	s, sums := &g.s, b.sums[o*b.rows*b.run:]
	for row := range b.rows {
		for output := range b.outputs - o {
			for column := range s.KW {
				to := gw[(output*s.C*s.KH+row)*s.KW+column:]
				for c, sum := range tensor.Plane(sums, column, b.channels) {
					to[c*s.KH*s.KW] = sum
				}
			}
			sums = sums[tensor.Round16(b.run):]
		}
	}
}

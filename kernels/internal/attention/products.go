package attention

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A matrix is the left operand or the result of a product. Its rows are the pixels of Maps, or with
// flipped their channels.
type matrix struct {
	tensor.Maps
	rows    int
	flipped bool
}

// transposed returns the first columns of m as rows.
func (m matrix) transposed(columns int) matrix { return matrix{m.Maps, columns, true} }

// panels are the right operand of a product: [columns / Cols][depth][Cols], with zeros for missing
// columns. The last panel may be narrower.
type panels struct {
	v              []float32
	depth, columns int
}

// A workspace makes matrices in a thread's work space. A copy uses the same free memory again.
type workspace struct {
	th   *threads.Thread
	gemm *gemm.Kernels
	free []float32
}

func (w *workspace) matrix(rows, pitch int) matrix {
	v := w.free[:rows*pitch]
	w.free = w.free[len(v):]
	return matrix{Maps: tensor.Maps{V: v, Pitch: pitch}, rows: rows}
}

// rows copies a window of maps, so that it takes few lines of the cache and few pages.
func (w *workspace) rows(m tensor.Maps, rows, columns int) matrix {
	dense := w.matrix(rows, tensor.Round16(columns))
	w.gemm.GatherPanel(w.th, dense.V, m, rows, columns, dense.Pitch)
	return dense
}

// panels packs some channels of some pixels. The channels become the columns.
func (w *workspace) panels(m tensor.Maps, pixels, channels int) panels {
	b := panels{w.matrix(pixels, tensor.Round16(channels)).V, pixels, channels}
	for c := 0; c < channels; c += w.gemm.Cols {
		width := gemm.PanelWidth(channels-c, w.gemm.Cols)
		w.gemm.GatherPanel(w.th, b.v[c*pixels:], m.Window(c), pixels, min(width, channels-c), width)
	}
	return b
}

// transposedPanels packs some channels of some pixels. The pixels become the columns.
func (w *workspace) transposedPanels(m tensor.Maps, pixels, channels int) panels {
	b := panels{w.matrix(channels, tensor.Round16(pixels)).V, channels, pixels}
	for p := 0; p < pixels; p += w.gemm.Cols {
		width := gemm.PanelWidth(pixels-p, w.gemm.Cols)
		panel := b.v[p*channels:][:width*channels]
		if pixels-p < width {
			clear(panel)
		}
		w.gemm.TransposeTo(w.th, min(width, pixels-p), channels, m.From(p).V, m.Pitch, panel, width)
	}
	return b
}

// product returns a·b, with its columns padded to whole vectors.
func (w *workspace) product(a matrix, b panels) matrix {
	c := w.matrix(a.rows, tensor.Round16(b.columns))
	w.multiply(c, a, b, false)
	return c
}

var tiles = threads.NewLocal[gemm.Tile]()

// multiply computes c = a·b, or adds a·b to c.
func (w *workspace) multiply(c, a matrix, b panels, add bool) {
	t := tiles.Of(w.th)
	row, step, micros := a.Pitch, 1, &w.gemm.TileRows
	if a.flipped {
		row, step, micros = 1, a.Pitch, &w.gemm.TileColumns
	}
	*t = gemm.Tile{ARow: uintptr(4 * row), AStep: uintptr(4 * step), CRow: uintptr(4 * c.Pitch), InitRow: uintptr(4 * c.Pitch), Segs: 1, Low: tensor.NoLow}
	rows, blocks := split.NewTiling(a.rows, w.gemm.Rows), split.Even(b.depth, split.Piece)
	for column := 0; column < b.columns; column += w.gemm.Cols {
		width := gemm.PanelWidth(b.columns-column, w.gemm.Cols)
		for block := range blocks.Parts {
			k, n := blocks.Part(block)
			t.B, t.BStep, t.K = unsafe.Pointer(&b.v[column*b.depth+k*width]), uintptr(4*width), uintptr(n)
			for i := 0; i < rows.Parts; {
				first, height := rows.Part(i)
				t.A, t.C, t.Init = unsafe.Pointer(&a.V[first*row+k*step]), c.At(first, column), nil
				if add || block > 0 {
					t.Init = t.C
				}
				i += t.Run(w.gemm, micros[width/16][height], rows.Alike(i), nil)
			}
		}
	}
	*t = gemm.Tile{}
}

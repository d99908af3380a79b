// Package matrix multiplies small matrices on one thread, with the micro-kernels of package gemm.
// Each sum is cut evenly into as few K blocks as have at most 256 products.
package matrix

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A Matrix is the left operand or the result of a product. Its rows are the pixels of Maps, or with
// flipped their channels.
type Matrix struct {
	tensor.Maps
	Rows    int
	flipped bool
}

// Transposed returns the first columns of m as rows.
func (m Matrix) Transposed(columns int) Matrix { return Matrix{m.Maps, columns, true} }

// Panels are the right operand of a product: [columns / Cols][depth][Cols], with zeros for missing
// columns. The last panel may be narrower.
type Panels struct {
	v              []float32
	depth, columns int
}

// A Workspace makes matrices in a thread's work space. A copy uses the same free memory again.
type Workspace struct {
	Thread *threads.Thread
	gemm   *gemm.Kernels
	free   []float32
}

// NewWorkspace takes some floats of a thread's work space.
func NewWorkspace(th *threads.Thread, with *gemm.Kernels, floats int) Workspace {
	return Workspace{th, with, th.Space(floats)}
}

// Matrix returns a matrix with arbitrary values.
func (w *Workspace) Matrix(rows, pitch int) Matrix {
	v := w.free[:rows*pitch]
	w.free = w.free[len(v):]
	return Matrix{Maps: tensor.Maps{V: v, Pitch: pitch}, Rows: rows}
}

// Rows copies a window of maps, so that it takes few lines of the cache and few pages.
func (w *Workspace) Rows(m tensor.Maps, rows, columns int) Matrix {
	dense := w.Matrix(rows, tensor.Round16(columns))
	w.gemm.GatherPanel(w.Thread, dense.V, m, rows, columns, dense.Pitch)
	return dense
}

// Panels packs some channels of some pixels. The channels become the columns.
func (w *Workspace) Panels(m tensor.Maps, pixels, channels int) Panels {
	b := Panels{w.Matrix(pixels, tensor.Round16(channels)).V, pixels, channels}
	for c := 0; c < channels; c += w.gemm.Cols {
		width := gemm.PanelWidth(channels-c, w.gemm.Cols)
		w.gemm.GatherPanel(w.Thread, b.v[c*pixels:], m.Window(c), pixels, min(width, channels-c), width)
	}
	return b
}

// TransposedPanels packs some channels of some pixels. The pixels become the columns.
func (w *Workspace) TransposedPanels(m tensor.Maps, pixels, channels int) Panels {
	b := Panels{w.Matrix(channels, tensor.Round16(pixels)).V, channels, pixels}
	for p := 0; p < pixels; p += w.gemm.Cols {
		width := gemm.PanelWidth(pixels-p, w.gemm.Cols)
		panel := b.v[p*channels:][:width*channels]
		if pixels-p < width {
			clear(panel)
		}
		w.gemm.TransposeTo(w.Thread, min(width, pixels-p), channels, m.From(p).V, m.Pitch, panel, width)
	}
	return b
}

// Product returns a·b, with its columns padded to whole vectors.
func (w *Workspace) Product(a Matrix, b Panels) Matrix {
	c := w.Matrix(a.Rows, tensor.Round16(b.columns))
	w.Multiply(c, a, b, false)
	return c
}

// Multiply computes c = a·b, or adds a·b to c.
func (w *Workspace) Multiply(c, a Matrix, b Panels, add bool) {
	for column := 0; column < b.columns; column += w.gemm.Cols {
		w.multiplyPanel(c, a, b, column, add)
	}
}

var tiles = threads.NewLocal[gemm.Tile]()

// multiplyPanel is Multiply for the panel that begins at a column.
func (w *Workspace) multiplyPanel(c, a Matrix, b Panels, column int, add bool) {
	t := tiles.Of(w.Thread)
	row, step, micros := a.Pitch, 1, &w.gemm.TileRows
	if a.flipped {
		row, step, micros = 1, a.Pitch, &w.gemm.TileColumns
	}
	*t = gemm.Tile{ARow: uintptr(4 * row), AStep: uintptr(4 * step), CRow: uintptr(4 * c.Pitch), InitRow: uintptr(4 * c.Pitch), Segs: 1, Low: tensor.NoLow}
	rows, blocks := split.NewTiling(a.Rows, w.gemm.Rows), split.Even(b.depth, split.Piece)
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
	*t = gemm.Tile{}
}

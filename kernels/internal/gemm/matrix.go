package gemm

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file multiplies small matrices on one thread, with the micro-kernels of package gemm. Each
// sum is cut evenly into as few K blocks of at most 256 products as possible.
//
// Start with Workspace, which allocates, packs and multiplies the matrices. Packages attention, muon
// and lowrank use it, and their tests cover it: go test ./kernels/muon ./kernels/lowrank, and
// go test ./kernels -run Attention

// A Matrix is the left operand or the result of a matrix product. Its rows are the pixels of Maps, and
// its columns are the channels. If transposed is true, these roles are swapped.
type Matrix struct {
	tensor.Maps
	Rows       int
	transposed bool
}

// Transposed returns a view of the transpose of m's first columns columns. It copies nothing.
func (m Matrix) Transposed(columns int) Matrix { return Matrix{m.Maps, columns, true} }

// PackedPanels is the packed right operand of a matrix product. Its layout is [panel][depth][panel width],
// padded with zero columns. The last panel may be narrower than the others.
type PackedPanels struct {
	packed         []float32
	depth, columns int
}

// A Workspace is a bump allocator for matrices in one thread's scratch memory. Allocations from a copy
// of a Workspace do not affect the original, so the original reuses their memory later.
type Workspace struct {
	Thread             *threads.Thread
	gemm               *Kernels
	unallocatedScratch []float32
}

// NewWorkspace returns a Workspace over the given number of floats of the thread's scratch memory.
func NewWorkspace(th *threads.Thread, kernels *Kernels, floats int) Workspace {
	return Workspace{th, kernels, th.Space(floats)}
}

// NewMatrix allocates an uninitialised matrix whose rows are pitch floats apart.
func (w *Workspace) NewMatrix(rows, pitch int) Matrix {
	v := w.unallocatedScratch[:rows*pitch]
	w.unallocatedScratch = w.unallocatedScratch[len(v):]
	return Matrix{Maps: tensor.Maps{V: v, Pitch: pitch}, Rows: rows}
}

// CopyToDenseMatrix copies rows × columns elements of the strided maps m into a dense matrix, which occupies
// fewer cache lines and pages.
func (w *Workspace) CopyToDenseMatrix(m tensor.Maps, rows, columns int) Matrix {
	dense := w.NewMatrix(rows, tensor.RoundUp16(columns))
	w.gemm.PackPixelsIntoPanel(w.Thread, dense.V, m, rows, columns, dense.Pitch)
	return dense
}

// PackPanels packs m as the right operand of a product. The pixels become the rows, and the channels
// become the columns.
func (w *Workspace) PackPanels(m tensor.Maps, pixels, channels int) PackedPanels {
	b := PackedPanels{w.NewMatrix(pixels, tensor.RoundUp16(channels)).V, pixels, channels}
	for c := 0; c < channels; c += w.gemm.TileWidth {
		width := PanelWidth(channels-c, w.gemm.TileWidth)
		w.gemm.PackPixelsIntoPanel(w.Thread, b.packed[c*pixels:], m.ChannelWindow(c), pixels, min(width, channels-c), width)
	}
	return b
}

// PackTransposedPanels packs the transpose of m as the right operand of a product. The channels become
// the rows, and the pixels become the columns.
func (w *Workspace) PackTransposedPanels(m tensor.Maps, pixels, channels int) PackedPanels {
	b := PackedPanels{w.NewMatrix(channels, tensor.RoundUp16(pixels)).V, channels, pixels}
	for p := 0; p < pixels; p += w.gemm.TileWidth {
		width := PanelWidth(pixels-p, w.gemm.TileWidth)
		panel := b.packed[p*channels:][:width*channels]
		if pixels-p < width {
			clear(panel)
		}
		w.gemm.TransposeTo(w.Thread, min(width, pixels-p), channels, m.FromPixel(p).V, m.Pitch, panel, width)
	}
	return b
}

// Product allocates and returns the matrix product a·b. Its columns are padded to a multiple of 16.
func (w *Workspace) Product(a Matrix, b PackedPanels) Matrix {
	c := w.NewMatrix(a.Rows, tensor.RoundUp16(b.columns))
	w.Multiply(c, a, b, false)
	return c
}

// Multiply computes the matrix product c = a·b, or with add c += a·b.
func (w *Workspace) Multiply(c, a Matrix, b PackedPanels, add bool) {
	for column := 0; column < b.columns; column += w.gemm.TileWidth {
		w.multiplyPanel(c, a, b, column, add)
	}
}

var tileArgs = threads.NewLocal[Tile]()

// multiplyPanel computes the columns of the product a·b that belong to one packed panel of b, which
// begins at the given column.
func (w *Workspace) multiplyPanel(c, a Matrix, b PackedPanels, column int, add bool) {
	t := tileArgs.Of(w.Thread)
	row, step, micros := a.Pitch, 1, &w.gemm.TileRowMajorA
	if a.transposed {
		row, step, micros = 1, a.Pitch, &w.gemm.TileColumnMajorA
	}
	*t = Tile{ARowStride: uintptr(4 * row), AKStride: uintptr(4 * step), CRowStride: uintptr(4 * c.Pitch), AddendRowStride: uintptr(4 * c.Pitch), NumKSegments: 1, ClampMin: tensor.NoClampMin}
	rows, blocks := split.NewLongTilesFirstTiling(a.Rows, w.gemm.TileHeight), split.EvenPartition(b.depth, split.MaxKBlockSize)
	width := PanelWidth(b.columns-column, w.gemm.TileWidth)
	for block := range blocks.NumParts {
		k, n := blocks.Part(block)
		t.B, t.BKStride, t.KPerSegment = unsafe.Pointer(&b.packed[column*b.depth+k*width]), uintptr(4*width), uintptr(n)
		for i := 0; i < rows.NumTiles; {
			first, height := rows.Tile(i)
			t.A, t.C, t.Addend = unsafe.Pointer(&a.V[first*row+k*step]), c.Address(first, column), nil
			if add || block > 0 {
				t.Addend = t.C
			}
			i += t.RunTiles(w.gemm, micros[width/16][height], rows.NumSameLengthTilesFrom(i), nil)
		}
	}
	*t = Tile{}
}

package gemm

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// matrices is the argument of a transposition: dst[c][r] = src[r][c] for 16·rows × 16·columns
// floats. SrcRow and dstRow are the bytes from one row to the next. internal/gen depends on
// the layout.
type matrices struct {
	src, dst       unsafe.Pointer
	srcRow, dstRow uintptr
	rows, columns  uintptr // in 16s, at least 1
}

// PanelGather is the argument of a copy of rows × panels·16·width floats. The float in row r
// and column 16·width·p+j goes to dst + p·DstPanel + 4·(16·width·r+j). Strides are in bytes.
// internal/gen depends on the layout.
type PanelGather struct {
	Src                 unsafe.Pointer
	SrcRow              uintptr
	Dst                 unsafe.Pointer
	DstPanel            uintptr
	Rows, Panels, Width uintptr // at least 1 each
}

var (
	matrixArgs = threads.NewLocal[matrices]()
	gatherArgs = threads.NewLocal[PanelGather]()
)

// Pack does the copy g.
func (i *Kernels) Pack(th *threads.Thread, g PanelGather) {
	arg := gatherArgs.Of(th)
	*arg = g
	i.gather(arg)
	*arg = PanelGather{}
}

// GatherPanel copies c channels of some pixels of m to dst, at a pitch of width, which is a multiple
// of 16. It fills the pixels with zeros.
func (i *Kernels) GatherPanel(th *threads.Thread, dst []float32, m tensor.Maps, pixels, c, width int) {
	if c < width || pixels == 0 {
		for p := range pixels {
			tensor.PackRow(tensor.Plane(dst, p, width), m.V[p*m.Pitch:], c, 1)
		}
		return
	}
	i.Pack(th, PanelGather{
		Src: m.At(0, 0), SrcRow: uintptr(4 * m.Pitch), Dst: unsafe.Pointer(&dst[0]),
		Rows: uintptr(pixels), Panels: 1, Width: uintptr(width / 16),
	})
}

// matrixVectors are the inner loops that pack matrices, and those of TreeTiles.
type matrixVectors struct {
	transpose func(m *matrices)
	gather    func(g *PanelGather)
	// trees are the kernels for TreeTiles by columns/16 and rows.
	trees [3][MaxRows + 1]func(t *TreeTile)
}

var matrixLoops = isa.Table[matrixVectors]{isa.Generic: genericMatrices()}

func genericMatrices() matrixVectors {
	g := matrixVectors{transpose: genericTranspose, gather: genericGather}
	for nv := 1; nv <= 2; nv++ {
		for rows := 1; rows <= MaxRows; rows++ {
			g.trees[nv][rows] = func(t *TreeTile) { genericTree(t, rows, 16*nv) }
		}
	}
	return g
}

func genericTranspose(m *matrices) {
	for r := range 16 * m.rows {
		for c := range 16 * m.columns {
			*isa.At(m.dst, c*m.dstRow, int(r)) = *isa.At(m.src, r*m.srcRow, int(c))
		}
	}
}

func genericGather(g *PanelGather) {
	width := 16 * g.Width
	for r := range g.Rows {
		for c := range g.Panels * width {
			*isa.At(g.Dst, c/width*g.DstPanel, int(r*width+c%width)) = *isa.At(g.Src, r*g.SrcRow, int(c))
		}
	}
}

// TransposeTo computes dst[c·dstPitch+r] = src[r·srcPitch+c] for a matrix of rows and columns.
func (i *Kernels) TransposeTo(th *threads.Thread, rows, columns int, src []float32, srcPitch int, dst []float32, dstPitch int) {
	switch {
	case min(rows, columns) >= 16:
		m := matrixArgs.Of(th)
		for r, height := range squares(rows) {
			for c, width := range squares(columns) {
				*m = matrices{
					src: unsafe.Pointer(&src[r*srcPitch+c]), srcRow: uintptr(4 * srcPitch),
					dst: unsafe.Pointer(&dst[c*dstPitch+r]), dstRow: uintptr(4 * dstPitch),
					rows: uintptr(height), columns: uintptr(width),
				}
				i.transpose(m)
			}
		}
		*m = matrices{}
	case rows < columns:
		for r := range rows {
			for c, v := range src[r*srcPitch:][:columns] {
				dst[c*dstPitch+r] = v
			}
		}
	default:
		for c := range columns {
			tensor.PackRow(dst[c*dstPitch:][:rows], src[c:], rows, srcPitch)
		}
	}
}

// squares covers n ≥ 16 rows or columns with runs of squares, of which the last may overlap the others.
// It yields where each run begins, and its squares.
func squares(n int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if yield(0, n/16) && n%16 != 0 {
			yield(n-16, 1)
		}
	}
}

// GatherColumns copies n rows of some columns, pitch apart in src, to contiguous rows in dst.
func GatherColumns(dst []float32, columns int, src []float32, pitch, n int) {
	for k := range n {
		copy(dst[k*columns:][:columns], src[k*pitch:])
	}
}

// TapSums are the gradients of a panel of weights as tiles compute them:
// [taps][channels][width], with step floats from tap to tap. The first outputs columns count.
type TapSums struct {
	V              []float32
	Taps, Step     int
	Channels       int
	Width, Outputs int
}

// Write copies the sums to gw[o·pitch+channel·kernel+tap]. temp has room for all taps of 16
// channels, or of all if there are fewer.
func (s *TapSums) Write(th *threads.Thread, i *Kernels, gw []float32, pitch, kernel int, temp []float32) {
	if kernel == 1 {
		i.TransposeTo(th, s.Channels, s.Outputs, s.V, s.Width, gw, pitch)
		return
	}
	group := 16
	if s.Taps < kernel { // the channels are not contiguous in gw
		group = 1
	}
	for c := 0; c < s.Channels; c += group {
		n := min(group, s.Channels-c)
		rows := temp[:n*s.Taps*s.Width]
		i.Pack(th, PanelGather{
			Src: unsafe.Pointer(&s.V[c*s.Width]), SrcRow: uintptr(4 * s.Step),
			Dst: unsafe.Pointer(&rows[0]), DstPanel: uintptr(4 * s.Taps * s.Width),
			Rows: uintptr(s.Taps), Panels: uintptr(n), Width: uintptr(s.Width / 16),
		})
		i.TransposeTo(th, n*s.Taps, s.Outputs, rows, s.Width, gw[c*kernel:], pitch)
	}
}

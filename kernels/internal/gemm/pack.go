package gemm

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// matrices is the argument of the transposition kernel, which computes dst[c][r] = src[r][c] for
// 16·rowsDiv16 × 16·columnsDiv16 floats. srcRowStride and dstRowStride are the row strides in bytes.
// internal/gen depends on the layout.
type matrices struct {
	src, dst                   unsafe.Pointer
	srcRowStride, dstRowStride uintptr
	rowsDiv16, columnsDiv16    uintptr // the source's height and width, divided by 16; at least 1
}

// PanelGather is the argument of the packing kernel, which copies a matrix of NumRows × NumPanels·w
// floats into panels of w = 16·PanelColumnsDiv16 columns. The float in row r and column w·p+j goes to
// the address Dst + p·DstPanelStride + 4·(w·r+j). The strides SrcRowStride and DstPanelStride are in
// bytes. internal/gen depends on the layout.
type PanelGather struct {
	Src                                   unsafe.Pointer
	SrcRowStride                          uintptr
	Dst                                   unsafe.Pointer
	DstPanelStride                        uintptr
	NumRows, NumPanels, PanelColumnsDiv16 uintptr // numbers of rows and panels, and a panel's columns divided by 16; all ≥ 1
}

var (
	transposeArgs         = threads.NewLocal[matrices]()
	panelPackArgsByThread = threads.NewLocal[PanelGather]()
)

// PackPanels packs a matrix into GEMM panels, as g describes.
func (ks *Kernels) PackPanels(th *threads.Thread, g PanelGather) {
	arg := panelPackArgsByThread.Of(th)
	*arg = g
	ks.packPanels(arg)
	*arg = PanelGather{}
}

// PackPixelsIntoPanel packs the first channels of some pixels of m into one GEMM panel,
// dst. Each pixel becomes a row of panelWidth floats, padded with zeros.
// panelWidth must be a multiple of 16.
func (ks *Kernels) PackPixelsIntoPanel(th *threads.Thread, dst []float32, m tensor.Maps, pixels, channels, panelWidth int) {
	if channels < panelWidth || pixels == 0 {
		for p := range pixels {
			tensor.PackPaddedRow(tensor.NthSlice(dst, p, panelWidth), m.V[p*m.Pitch:], channels, 1)
		}
		return
	}
	ks.PackPanels(th, PanelGather{
		Src: m.Address(0, 0), SrcRowStride: uintptr(4 * m.Pitch), Dst: unsafe.Pointer(&dst[0]),
		NumRows: uintptr(pixels), NumPanels: 1, PanelColumnsDiv16: uintptr(panelWidth / 16),
	})
}

// packAndTreeSumKernels holds one instruction set's transposition kernel, packing kernel and TreeTile
// micro-kernels.
type packAndTreeSumKernels struct {
	transpose  func(m *matrices)
	packPanels func(g *PanelGather)
	// treeReductionGEMM holds the TreeTile micro-kernels, indexed by the tile's columns divided by 16,
	// and by its rows.
	treeReductionGEMM [3][MaxTileHeight + 1]func(t *TreeTile)
}

var matrixLoops = isa.Table[packAndTreeSumKernels]{isa.Generic: genericPackAndTreeSumKernels()}

func genericPackAndTreeSumKernels() packAndTreeSumKernels {
	g := packAndTreeSumKernels{transpose: genericTranspose, packPanels: genericPackPanels}
	for nv := 1; nv <= 2; nv++ {
		for rows := 1; rows <= MaxTileHeight; rows++ {
			g.treeReductionGEMM[nv][rows] = func(t *TreeTile) { genericTreeSumMicroKernel(t, rows, 16*nv) }
		}
	}
	return g
}

func genericTranspose(m *matrices) {
	for r := range 16 * m.rowsDiv16 {
		for c := range 16 * m.columnsDiv16 {
			*isa.Float32At(m.dst, c*m.dstRowStride, int(r)) = *isa.Float32At(m.src, r*m.srcRowStride, int(c))
		}
	}
}

func genericPackPanels(g *PanelGather) {
	width := 16 * g.PanelColumnsDiv16
	for r := range g.NumRows {
		for c := range g.NumPanels * width {
			*isa.Float32At(g.Dst, c/width*g.DstPanelStride, int(r*width+c%width)) = *isa.Float32At(g.Src, r*g.SrcRowStride, int(c))
		}
	}
}

// TransposeTo computes dst[c·dstPitch+r] = src[r·srcPitch+c] for a matrix of rows and columns.
func (ks *Kernels) TransposeTo(th *threads.Thread, rows, columns int, src []float32, srcPitch int, dst []float32, dstPitch int) {
	switch {
	case min(rows, columns) >= 16:
		m := transposeArgs.Of(th)
		for r, height := range coverWithMultiplesOf16(rows) {
			for c, width := range coverWithMultiplesOf16(columns) {
				*m = matrices{
					src: unsafe.Pointer(&src[r*srcPitch+c]), srcRowStride: uintptr(4 * srcPitch),
					dst: unsafe.Pointer(&dst[c*dstPitch+r]), dstRowStride: uintptr(4 * dstPitch),
					rowsDiv16: uintptr(height), columnsDiv16: uintptr(width),
				}
				ks.transpose(m)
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
			tensor.PackPaddedRow(dst[c*dstPitch:][:rows], src[c:], rows, srcPitch)
		}
	}
}

// coverWithMultiplesOf16 covers n ≥ 16 rows or columns with one or two runs whose lengths are multiples of
// 16. The second run overlaps the first. It yields the start of each run, and the run's length divided
// by 16.
func coverWithMultiplesOf16(n int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if yield(0, n/16) && n%16 != 0 {
			yield(n-16, 1)
		}
	}
}

// PackSubmatrix packs a block of rows × columns floats contiguously into dst.
// In src, the rows are pitch floats apart.
func PackSubmatrix(dst []float32, columns int, src []float32, pitch, rows int) {
	for k := range rows {
		copy(dst[k*columns:][:columns], src[k*pitch:])
	}
}

// A WeightGradientPanel is one panel of a convolution's weight gradient, in the layout in
// which the micro-kernels compute it: [kernel tap][input channel][output
// channel]. Only the first OutChannels columns of a row are valid.
type WeightGradientPanel struct {
	Sums                    []float32
	NumTaps, TapStride      int
	InChannels              int
	PanelWidth, OutChannels int
}

// WriteOIHW transposes the panel's weight gradients into PyTorch's layout,
// gw[o·pitch+channel·kernelTaps+tap]. kernelTaps is the number of taps of the
// complete convolution kernel. temp must have room for all taps of 16 channels,
// or of all channels if there are fewer.
func (s *WeightGradientPanel) WriteOIHW(th *threads.Thread, ks *Kernels, gw []float32, pitch, kernelTaps int, temp []float32) {
	if kernelTaps == 1 {
		ks.TransposeTo(th, s.InChannels, s.OutChannels, s.Sums, s.PanelWidth, gw, pitch)
		return
	}
	group := 16
	// If the weight gradient panel has only some of the kernel's taps,
	// successive input channels are not contiguous in gw. The channels are
	// then transposed one at a time.
	if s.NumTaps < kernelTaps {
		group = 1
	}
	for c := 0; c < s.InChannels; c += group {
		n := min(group, s.InChannels-c)
		rows := temp[:n*s.NumTaps*s.PanelWidth]
		ks.PackPanels(th, PanelGather{
			Src: unsafe.Pointer(&s.Sums[c*s.PanelWidth]), SrcRowStride: uintptr(4 * s.TapStride),
			Dst: unsafe.Pointer(&rows[0]), DstPanelStride: uintptr(4 * s.NumTaps * s.PanelWidth),
			NumRows: uintptr(s.NumTaps), NumPanels: uintptr(n), PanelColumnsDiv16: uintptr(s.PanelWidth / 16),
		})
		ks.TransposeTo(th, n*s.NumTaps, s.OutChannels, rows, s.PanelWidth, gw[c*kernelTaps:], pitch)
	}
}

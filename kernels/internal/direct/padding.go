package direct

import (
	"math"
	"slices"
	"unsafe"

	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file skips the products of the kernel rows that lie in the zero padding
// above or below the image. A large kernel on a small feature map has many such
// rows. A product with the padding is ±0 if the other factor is finite, and
// adding ±0 changes a sum only if the sum is −0. The code handles both
// non-finite factors and sums of −0, so the results stay bit-identical.

const (
	// maxNonPadPercentForSkipping is the highest percentage of products inside the image
	// at which the forward pass and backward-data skip the zero padding. With less
	// padding than that, skipping saves no time.
	maxNonPadPercentForSkipping = 96
	// maxNonPadPercentForWeightGradSkip is the highest percentage of products
	// inside the image at which backward-weights skips the zero padding. It is lower
	// than maxNonPadPercentForSkipping, because that pass must also check its results.
	maxNonPadPercentForWeightGradSkip = 90
)

// nonPaddingPercent returns the percentage of kernel rows, over all output
// rows, that lie inside the input image rather than in its zero padding. With
// backward, it returns that percentage for the backward-data pass, whose input
// is gy.
func nonPaddingPercent(s tensor.Conv, backward bool) int {
	if s.OutH() > 100*s.KH {
		return 100
	}
	inside := 0
	for row := range s.OutH() {
		top := row*s.StrideH - s.PadH
		inside += max(min(top+s.KH, s.H)-max(top, 0), 0)
	}
	if backward {
		return min(100*inside*s.StrideH/(s.H*s.KH), 100)
	}
	return 100 * inside / (s.OutH() * s.KH)
}

// unskippedProductsPercent estimates the percentage of its products that the
// forward or backward-data pass computes when it skips the zero padding. A K
// block that spans several kernel rows skips only the padding above the image.
func unskippedProductsPercent(s tensor.Conv, backward bool) int {
	run := s.KW * s.C
	if backward {
		run = s.KW * s.O / s.StrideW
	}
	if 2*run > split.MaxKBlockSize {
		return nonPaddingPercent(s, backward)
	}
	return (100 + nonPaddingPercent(s, backward)) / 2
}

// skipPaddingRows shortens the sum in b.microKernelArgs, so that it omits the kernel rows
// of the K block k that lie in the padding above the image. It returns how many
// bytes of input to skip. weights points to the K block's packed weights.
// Leading zero products leave an FMA chain at +0, so omitting them changes no
// bits. A K block that lies wholly in the padding is reduced to one product.
func (c *Correlation) skipPaddingRows(b *pixelBlock, row *outputRowPointers, k split.ConvKBlock, weights unsafe.Pointer) int {
	t, above := b.microKernelArgs, max(row.kernelRowsInTopPadding-k.FirstKernelRow, 0)
	if above >= k.NumKernelRows || k.FirstKernelRow >= c.kh-row.kernelRowsInBottomPadding {
		t.B, t.KPerSegment, t.NumKSegments = weights, 1, 1
		return 0
	}
	t.B, t.KPerSegment, t.NumKSegments = unsafe.Add(weights, above*k.ProductsPerRow*int(t.BKStride)), uintptr(k.ProductsPerRow), uintptr(k.NumKernelRows-above)
	return above * b.inRowStrideBytes
}

// shouldSkipPadding reports whether the current weight gradient call should
// skip the products with the zero padding. Each output row must keep at least
// one kernel row inside the image, so that an infinite output gradient still
// shows in the results.
func (g *weightGradientPass) shouldSkipPadding() bool {
	s, cuts := &g.shape, g.currentCall.microBatchBounds
	worthChecking := cuts[len(cuts)-1]*s.OutH()*s.OutW()*(100-g.nonPaddingPercent) >= 100*gradientCheckCostInFMAs
	return g.nonPaddingPercent <= maxNonPadPercentForWeightGradSkip && worthChecking && s.PadH < s.KH && !g.currentCall.skipsZeroInputs && !g.gemmKernels.IsInt16
}

// gradientCheckCostInFMAs is the cost of checking one weight gradient for −0,
// infinity and NaN, in multiply-adds. Skipping the padding must save at least
// this many multiply-adds for each weight.
const gradientCheckCostInFMAs = 48

// hasNegativeZeroOrNonFinite reports whether a weight gradient is −0, infinite
// or NaN. Only then could the skipped products with the zero padding have
// changed a result, and the caller must compute the gradients again with these
// products.
func hasNegativeZeroOrNonFinite(gw []float32) bool {
	return slices.ContainsFunc(gw, func(v float32) bool {
		const negativeZero, exponent = 1 << 31, 0xff << 23
		bits := math.Float32bits(v)
		return bits == negativeZero || bits&exponent == exponent
	})
}

// An outputRowRange is count consecutive output rows, beginning with row first. It
// applies to each example of a K block of pixels.
type outputRowRange struct{ first, count int }

// nonPaddingOutputRows returns the output rows of a K block for which the given
// kernel row lies inside the image, but always at least one row. It returns all
// rows if the call does not skip the padding.
func (g *weightGradientPass) nonPaddingOutputRows(kBlock split.WeightGradKBlock, kernelRow int) outputRowRange {
	s := &g.shape
	rows := outputRowRange{0, min(kBlock.NumImageRows, s.OutH())}
	if !g.currentCall.skipsPadding {
		return rows
	}
	top := kBlock.FirstPixel/s.OutW()%s.OutH()*s.StrideH + kernelRow - s.PadH
	for rows.count > 1 && top+rows.first*s.StrideH < 0 {
		rows.first++
		rows.count--
	}
	for rows.count > 1 && top+(rows.first+rows.count-1)*s.StrideH >= s.H {
		rows.count--
	}
	return rows
}

// packNonPaddingGyRows packs a panel of output gradients that omits the
// rows whose inputs are zero padding: it takes only the rows b.nonPaddingOutputRows of
// each example of the K block. It returns the panel's address, and the stride
// between pixels in bytes.
func (g *weightGradientPass) packNonPaddingGyRows(b *weightGradientBlock, kBlock split.WeightGradKBlock, panelFirstChannel, width int) (unsafe.Pointer, uintptr) {
	pixels, to := b.nonPaddingOutputRows.count*kBlock.PixelsPerRow, tensor.Maps{V: b.gyBuffer, Pitch: width}
	strip := strips.Strip{FirstPixel: kBlock.FirstPixel + b.nonPaddingOutputRows.first*kBlock.PixelsPerRow, NumPixels: pixels, FirstChannel: b.firstOutChannel + panelFirstChannel, NumChannels: min(width, b.numOutChannels-panelFirstChannel)}
	for example := range kBlock.NumImageRows / b.nonPaddingOutputRows.count {
		g.currentCall.gy.LoadStrip(b.threadState.thread, to.FromPixel(example*pixels), strip)
		strip.FirstPixel += g.shape.OutH() * kBlock.PixelsPerRow
	}
	b.bufferedGyStrip = strips.Strip{}
	return to.Address(0, 0), uintptr(4 * width)
}

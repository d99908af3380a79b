package lanes

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A forwardJob is a Plan whose thread pool tasks compute the forward pass. Each
// task takes one group of 16 examples through all stages.
type forwardJob Plan

func (l *forwardJob) Do(th *threads.Thread, task int) {
	g := &l.exampleGroups[task]
	t := threadStates.Of(th)
	l.stages[0].paddedInput.transposeExamples(&t.transposeArgs, task, g, l.callArgs.x, zeroExample[:], true)
	for _, s := range l.stages {
		s.forward(t, task, th.Space(s.forwardScratchFloats()))
	}
	l.lastStageOutput.transposeExamples(&t.transposeArgs, task, g, l.callArgs.y, th.Space(l.lastStageOutput.floatsPerExample()), false)
}

// forwardScratchFloats returns how many floats of scratch memory the stage's
// forward pass needs for 16 examples. The scratch memory holds the
// convolution's output before max pooling, and the Toom-Cook transforms of the
// input and the output.
func (s *stagePlan) forwardScratchFloats() int {
	if s.toomCookTilesPerRow > 0 {
		m := s.toomCookForwardLayout()
		return (m.floatsPerExample() + s.maxPoolInputFloats()) * numLanes
	}
	return s.maxPoolInputFloats() * numLanes
}

// maxPoolInputFloats returns how many outputs of the convolution each example
// buffers in scratch memory until max pooling reads them. It returns 0 if the
// stage has no max pooling, or if the micro-kernel pools in registers.
func (s *stagePlan) maxPoolInputFloats() int {
	switch {
	case s.Pooling != MaxPooled:
		return 0
	case s.toomCookTilesPerRow > 0:
		return s.Conv.O * s.convOutputH * s.convOutputW
	case s.hasSingleKBlock():
		return 0
	}
	return s.Conv.O * 2 * s.convOutputW
}

// hasSingleKBlock reports whether the forward convolution's sum over the input
// channels and kernel taps fits into one K block.
func (s *stagePlan) hasSingleKBlock() bool { return s.Conv.C <= s.channelsPerKBlock() }

// forward computes the stage's convolution, activation and pooling for one
// group of 16 examples. The direct convolution computes two rows at a time, so
// that the activation and the pooling find these rows in the L1 cache. The
// Toom-Cook convolution computes all rows at once.
func (s *stagePlan) forward(t *threadState, group int, scratch []float32) {
	band := 2
	if s.toomCookTilesPerRow > 0 {
		band = s.convOutputH
	}
	for i := 0; i < s.convOutputH; i += band {
		row := max(0, min(i, s.convOutputH-band))
		switch {
		case s.Pooling == Unpooled:
			s.convolveRowBand(t, group, row, s.output, group, row, scratch, false)
			s.activateRows(t, s.unfusedActivation(), s.output, group, row, min(band, s.convOutputH))
		case s.usesAveragePooling():
			s.convolveRowBand(t, group, row, &s.activatedConvOutput, group, row, scratch, false)
			for o := range s.Conv.O {
				s.setPoolingArgs(t, s.averagePoolOutput().pixelAddress(group, o, row/2, 0), s.averagePoolOutput(), s.activatedConvOutput.pixelAddress(group, o, row, 0), &s.activatedConvOutput, band/2)
				loops.Active().activateAndAvgPool[s.unfusedActivation()](&t.poolingArgs)
			}
			if s.Pooling == Subsampled {
				for r := range band / 2 {
					s.leNetSubsampleRow(t, group, row/2+r)
				}
			}
		case s.toomCookTilesPerRow == 0 && s.hasSingleKBlock():
			s.convolveAndMaxPoolRow(t, group, row/2)
			s.activateRows(t, s.unfusedActivation(), s.output, group, row/2, 1)
		default:
			t.convOutputScratch = batchInLanesMaps{c: s.Conv.O, h: band, w: s.convOutputW, data: scratch}
			s.convolveRowBand(t, group, row, &t.convOutputScratch, 0, 0, scratch, true)
			for o := range s.Conv.O {
				s.setPoolingArgs(t, s.output.pixelAddress(group, o, row/2, 0), s.output, t.convOutputScratch.pixelAddress(0, o, 0, 0), &t.convOutputScratch, band/2)
				t.poolingArgs.argmax = s.argmax.pixelAddress(group, o, row/2, 0)
				t.poolingArgs.bias, t.poolingArgs.clampMin = s.biasAndSubsampleParams[o], s.lowerClamp()
				loops.Active().maxPool(&t.poolingArgs)
			}
			s.activateRows(t, s.unfusedActivation(), s.output, group, row/2, band/2)
		}
	}
}

// convolveRowBand computes a band of the convolution's output rows for one
// group of 16 examples: two rows beginning with row, or all rows with
// Toom-Cook. It writes the band to group yGroup of y, beginning with row yRow.
// Unless skipEpilogue is true, it also adds the bias and applies the stage's
// ReLU, if any.
func (s *stagePlan) convolveRowBand(t *threadState, group, row int, y *batchInLanesMaps, yGroup, yRow int, scratch []float32, skipEpilogue bool) {
	if s.toomCookTilesPerRow > 0 {
		s.convolveToomCook(t, group, y, yGroup, scratch[s.maxPoolInputFloats()*numLanes:], skipEpilogue)
		return
	}
	s.convolveRowPair(t, group, row, y, yGroup, yRow, skipEpilogue)
}

// lowerClamp returns the value to which the micro-kernels clamp the
// convolution's output from below: 0 if the stage's activation is ReLU, and −∞
// otherwise.
func (s *stagePlan) lowerClamp() float32 { return tensor.ClampMinFor(s.Activation == elementwise.ReLU) }

// initTileArgs resets the micro-kernel argument t, and sets the input strides
// and the kernel size, which are the same for all tiles of the stage's forward
// convolution.
func (s *stagePlan) initTileArgs(t *laneTile) {
	c := s.Conv
	row, plane := s.paddedInput.rowBytes(), s.paddedInput.planeBytes()
	*t = laneTile{
		xColumnStride: uintptr(c.StrideW * vectorBytes), xRowStride: uintptr(c.StrideH * row), xTileStride: uintptr(2 * c.StrideW * vectorBytes),
		xKernelRowSkipBytes: uintptr(row - c.KW*vectorBytes), xChannelSkipBytes: uintptr(plane - c.KH*row),
		numKernelColumns: uintptr(c.KW), numKernelRows: uintptr(c.KH),
		argmaxIndex1: 1, argmaxIndex2: 2, argmaxIndex3: 3,
	}
}

// convolveRowPair computes two output rows of the direct convolution, beginning
// with row, for one group of 16 examples. It writes them to group yGroup of y,
// beginning with row yRow. Unless skipEpilogue is true, it also adds the bias
// and applies the stage's ReLU, if any.
func (s *stagePlan) convolveRowPair(thread *threadState, group, row int, y *batchInLanesMaps, yGroup, yRow int, skipEpilogue bool) {
	t := &thread.tileArgs
	s.initTileArgs(t)
	t.yRowStride, t.yChannelStride = uintptr(y.rowBytes()), uintptr(y.planeBytes())
	if s.convOutputH == 1 {
		t.xRowStride, t.yRowStride = 0, 0
	}
	for _, p := range s.forwardPanels {
		t.yColumnStride, t.yTileStride = vectorBytes, 2*vectorBytes
		if t.numTiles = uintptr(s.convOutputW / 2); t.numTiles > 0 {
			s.runForwardKBlocks(t, p, group, row, 0, y.pixelAddress(yGroup, p.firstChannel, yRow, 0), skipEpilogue)
		}
		if s.convOutputW%2 == 0 {
			continue
		}
		t.numTiles = 1
		if s.convOutputW > 1 {
			s.runForwardKBlocks(t, p, group, row, s.convOutputW-2, y.pixelAddress(yGroup, p.firstChannel, yRow, s.convOutputW-2), skipEpilogue)
			continue
		}
		t.xColumnStride, t.yColumnStride = 0, 0
		s.runForwardKBlocks(t, p, group, row, 0, y.pixelAddress(yGroup, p.firstChannel, yRow, 0), skipEpilogue)
	}
}

// runForwardKBlocks runs the convolution micro-kernel on the tiles of t, which
// begin at the output pixel (row, col), once for each K block of input
// channels. The K blocks accumulate in y. Unless skipEpilogue is true, the last
// K block also applies the bias and the ReLU clamp.
func (s *stagePlan) runForwardKBlocks(t *laneTile, p weightPanel, group, row, col int, y unsafe.Pointer, skipEpilogue bool) {
	channels := s.channelsPerKBlock()
	for c := 0; c < s.Conv.C; c += channels {
		last := c+channels >= s.Conv.C
		t.numInputChannels, t.clampMin, t.addsToOutput, t.bias = uintptr(min(channels, s.Conv.C-c)), tensor.NoClampMin, 0, unsafe.Pointer(&negativeZeroBias)
		if c > 0 {
			t.addsToOutput = 1
		}
		if last && !skipEpilogue {
			t.clampMin, t.bias = s.lowerClamp(), unsafe.Pointer(&s.biasAndSubsampleParams[p.firstChannel])
		}
		t.weights = unsafe.Pointer(&s.packedForwardWeights[p.weightOffset+c*s.Conv.KH*s.Conv.KW*p.numChannels])
		t.x = s.paddedInput.pixelAddress(group, c, row*s.Conv.StrideH-s.Conv.PadH, col*s.Conv.StrideW-s.Conv.PadW)
		t.y = y
		t.runOnAllLanes(loops.Active().convByChannels[p.numChannels])
	}
}

// convolveAndMaxPoolRow computes one row of the max-pooled output for one group
// of 16 examples. The micro-kernel pools each 2×2 window of the convolution in
// registers, so the convolution's sum must have a single K block.
func (s *stagePlan) convolveAndMaxPoolRow(thread *threadState, group, row int) {
	t, y := &thread.tileArgs, s.output
	s.initTileArgs(t)
	t.yTileStride, t.yChannelStride, t.argmaxChannelStride = vectorBytes, uintptr(y.planeBytes()), uintptr(s.argmax.planeBytes())
	t.numTiles, t.numInputChannels = uintptr(y.w), uintptr(s.Conv.C)
	t.clampMin = s.lowerClamp()
	for _, p := range s.forwardPanels {
		t.weights, t.bias = unsafe.Pointer(&s.packedForwardWeights[p.weightOffset]), unsafe.Pointer(&s.biasAndSubsampleParams[p.firstChannel])
		t.x = s.paddedInput.pixelAddress(group, 0, 2*row*s.Conv.StrideH-s.Conv.PadH, -s.Conv.PadW)
		t.y, t.argmax = y.pixelAddress(group, p.firstChannel, row, 0), s.argmax.pixelAddress(group, p.firstChannel, row, 0)
		t.runOnAllLanes(loops.Active().convAndMaxPool[p.numChannels])
	}
}

// setPoolingArgs prepares the thread's argument of the pooling loops for the
// given number of rows of 2×2 windows. pooled is the address of the first
// window's pooled value in pooledMaps. unpooled is the address of the first
// window's top-left pixel in unpooledMaps.
func (s *stagePlan) setPoolingArgs(t *threadState, pooled unsafe.Pointer, pooledMaps *batchInLanesMaps, unpooled unsafe.Pointer, unpooledMaps *batchInLanesMaps, rows int) {
	t.poolingArgs = laneWindows{
		pooled: pooled, pooledRowStride: uintptr(pooledMaps.rowBytes()), unpooled: unpooled, unpooledRowStride: uintptr(unpooledMaps.rowBytes()),
		numWindowRows: uintptr(rows), numWindowColumns: uintptr(pooledMaps.w), avgPoolScale: 0.25, argmaxIndex1: 1, argmaxIndex2: 2, argmaxIndex3: 3,
	}
}

// unfusedActivation returns the activation that must still be applied after the
// convolution's micro-kernel. The micro-kernel applies ReLU itself, so the
// result for ReLU is the identity.
func (s *stagePlan) unfusedActivation() elementwise.Activation {
	if s.Activation == elementwise.ReLU {
		return elementwise.Identity
	}
	return s.Activation
}

// activateRows applies the activation a in place to numRows rows of all
// channels of y, beginning with firstRow, for one group of 16 examples.
func (s *stagePlan) activateRows(t *threadState, a elementwise.Activation, y *batchInLanesMaps, group, firstRow, numRows int) {
	if a == elementwise.Identity {
		return
	}
	op := a.ForwardOp()
	for c := range y.c {
		p, row := y.pixelAddress(group, c, firstRow, 0), uintptr(y.rowBytes())
		t.elementwiseArgs = elementwise.Rows{X: p, XRowStride: row, Y: p, YRowStride: row, NumRows: uintptr(numRows), RowLength: uintptr(y.w * numLanes)}
		elementwise.Loops.Active()[op](&t.elementwiseArgs)
	}
}

// pixelsPerPoolingWindow is the number of pixels in a 2×2 pooling window. It is
// a power of two, so multiplying a window's mean by it gives the window's sum
// without another rounding.
const pixelsPerPoolingWindow = 4

// usesAveragePooling reports whether the stage computes the means of 2×2
// windows, either for average pooling or for LeNet's subsampling.
func (s *stagePlan) usesAveragePooling() bool {
	return s.Pooling == AveragePooled || s.Pooling == Subsampled
}

// averagePoolOutput returns the feature maps to which average pooling writes
// the means of its windows. These are the stage's output, or an intermediate
// buffer if LeNet's subsampling scales and shifts the means afterwards.
func (s *stagePlan) averagePoolOutput() *batchInLanesMaps {
	if s.Pooling == Subsampled {
		return &s.poolingWindowMeans
	}
	return s.output
}

// leNetSubsampleScaleAndShift returns the constants of LeNet's subsampling, y =
// scale·mean + shift, for output channel o. The trainable coefficient applies
// to the sum of a 2×2 window, so scale is four times that coefficient.
func (s *stagePlan) leNetSubsampleScaleAndShift(o int) (scale, shift float32) {
	return pixelsPerPoolingWindow * s.biasAndSubsampleParams[s.Conv.O+o], s.biasAndSubsampleParams[2*s.Conv.O+o]
}

// leNetSubsampleRow computes one output row of LeNet's subsampling for one group of
// 16 examples. It scales and shifts the mean of each pooling window, and then
// applies the stage's second activation.
func (s *stagePlan) leNetSubsampleRow(t *threadState, group, row int) {
	for o := range s.Conv.O {
		scale, shift := s.leNetSubsampleScaleAndShift(o)
		y := s.output.row(group, o, row)
		for i, v := range s.poolingWindowMeans.row(group, o, row) {
			y[i] = float32(scale*v) + shift
		}
	}
	s.activateRows(t, s.After, s.output, group, row, 1)
}

// leNetSubsampleBackward computes the backward pass of LeNet's subsampling for one
// group of 16 examples. It stores each example's gradients of the coefficients
// and the shifts. It overwrites the output gradient gy with the gradient of the
// pooling windows' means.
func (b *stageBackwardPass) leNetSubsampleBackward() {
	for o := range b.Conv.O {
		p := b.gy.pixelAddress(0, o, 0, 0)
		b.activationBackward(b.After, b.output, p, &b.gy, p, &b.gy, o, 0, b.gy.h)
		scale, _ := b.leNetSubsampleScaleAndShift(o)
		var products, plain laneVector
		for row := range b.gy.h {
			rowProducts, rowPlain := leNetSubsampleBackwardRow(b.gy.row(0, o, row), b.poolingWindowMeans.row(b.exampleGroupIndex, o, row), scale)
			if row > 0 {
				rowProducts, rowPlain = addVectors(&products, &rowProducts), addVectors(&plain, &rowPlain)
			}
			products, plain = rowProducts, rowPlain
		}
		for l := range products {
			products[l] *= pixelsPerPoolingWindow
		}
		sums := b.perExampleParamGrads[(b.exampleGroupIndex*b.numParams+b.Conv.NumWeights())*numLanes:]
		copy(sums[(b.Conv.O+o)*numLanes:], products[:])
		copy(sums[(2*b.Conv.O+o)*numLanes:], plain[:])
	}
}

// leNetSubsampleBackwardRow computes the backward pass of y = scale·mean + shift for
// one row with 16 examples in the lanes. For each lane, it returns the
// gradients of scale and shift, Σ g·mean and Σ g. It also multiplies the output
// gradient g in place by scale, which gives the gradient of the means.
func leNetSubsampleBackwardRow(g, means []float32, scale float32) (scaleGrad, shiftGrad laneVector) {
	for ; len(g) > 0; g, means = g[numLanes:], means[numLanes:] {
		g, means := (*laneVector)(g), (*laneVector)(means)
		for l, v := range g {
			scaleGrad[l] += float32(v * means[l])
			shiftGrad[l] += v
			g[l] = v * scale
		}
	}
	return scaleGrad, shiftGrad
}

package lanes

import (
	"math/bits"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A backwardJob is a Plan whose thread pool tasks compute the backward pass.
// Each task takes one group of 16 examples from the last stage to the first.
// Each SIMD lane sums the parameter gradients of its own example.
type backwardJob Plan

func (l *backwardJob) Do(th *threads.Thread, task int) {
	// reverse order: the forward pass's last examples are still in the
	// cache
	task = len(l.exampleGroups) - 1 - task
	t := threadStates.Of(th)
	gyFloats, gFloats, toomCookFloats := (*Plan)(l).backwardScratchFloats()
	space := th.Space(gyFloats + gFloats + toomCookFloats)
	for i := len(l.stages) - 1; i >= 0; i-- {
		s := l.stages[i]
		t.gy, t.convOutputScratch = s.outputGradShape, s.convOutputGradShape
		t.gy.data, t.convOutputScratch.data = space[:gyFloats], space[gyFloats:gyFloats+gFloats]
		if i == len(l.stages)-1 {
			t.gy.transposeExamples(&t.transposeArgs, 0, &l.exampleGroups[task], l.callArgs.gy, zeroExample[:], true)
		}
		b := stageBackwardPass{stagePlan: s, threadState: t, exampleGroupIndex: task}
		b.computeConvOutputAndParamGrads()
		if s.toomCookTilesPerRow > 0 {
			b.toomCookBuffers = s.toomCookBackwardLayout()
			b.toomCookBuffers.allocFromScratch(space[gyFloats+gFloats:])
			b.computeWeightGradToomCook()
		}
		if i > 0 {
			t.gx = l.stages[i-1].outputGradShape
			t.gx.data = space[:gyFloats]
			if s.toomCookTilesPerRow > 0 {
				b.computeInputGradToomCook()
			} else {
				b.computeInputGrad()
			}
		}
	}
}

// backwardScratchFloats returns the sizes of a backward task's three scratch
// buffers, in floats. The first buffer holds a stage's output gradient gy,
// which the input gradient gx later overwrites. The second holds g, the
// gradient of the convolution's output. The third holds the Toom-Cook
// transforms.
func (l *Plan) backwardScratchFloats() (gyFloats, convGradFloats, toomCookFloats int) {
	for _, s := range l.stages {
		gyFloats, convGradFloats = max(gyFloats, s.outputGradShape.floatsPerExample()*numLanes), max(convGradFloats, s.convOutputGradShape.floatsPerExample()*numLanes)
		if s.toomCookTilesPerRow > 0 {
			m := s.toomCookBackwardLayout()
			toomCookFloats = max(toomCookFloats, m.floatsPerExample()*numLanes)
		}
	}
	return gyFloats, convGradFloats, toomCookFloats
}

// A stageBackwardPass computes the backward pass of one convolution stage for
// one group of 16 examples. It combines the stage's weights and saved
// activations with the scratch memory of the thread that runs it.
type stageBackwardPass struct {
	*stagePlan
	*threadState
	exampleGroupIndex int
	// toomCookBuffers holds the transformed operands of the backward pass. It
	// is empty unless the stage uses Toom-Cook convolution.
	toomCookBuffers toomCookBackwardBuffers
}

// computeConvOutputAndParamGrads computes the gradient of the convolution's output,
// and from it each example's gradients of the biases and the weights. For a few
// output channels at a time, it processes the rows K block by K block, so that
// a K block stays in the L1 cache. A Toom-Cook stage leaves the weight gradient
// to computeWeightGradToomCook.
func (b *stageBackwardPass) computeConvOutputAndParamGrads() {
	if b.convOutputScratch.padH > 0 {
		b.clearConvOutputGradPadding()
	}
	if b.Pooling == Subsampled {
		b.leNetSubsampleBackward()
	}
	taps := split.EvenPartition(b.Conv.KW, maxTapsPerMicroKernel)
	panels := split.EvenPartition(b.Conv.O, loops.Active().maxWeightGradChannels[taps.MaxPartLength()])
	for i := range panels.NumParts {
		o, outputs := panels.Part(i)
		for j := range b.weightGradKBlocks.NumParts {
			row, rows := b.weightGradKBlocks.Part(j)
			r := weightGradKBlock{firstRow: row, numRows: rows, firstChannel: o, numChannels: outputs, accumulate: uintptr(min(j, 1))}
			if b.hasPooling() {
				r.firstRow, r.numRows = 2*row, 2*rows
			}
			if b.convOutputScratch.padH > 0 {
				r.firstScratchRow = r.firstRow
			}
			b.computeConvOutputGrad(r)
			b.accumulateBiasGrad(r)
			if b.toomCookTilesPerRow > 0 {
				continue
			}
			for k := range taps.NumParts {
				kw, n := taps.Part(k)
				b.accumulateWeightGrad(r, kw, n)
			}
		}
	}
}

// A weightGradKBlock is one K block of the weight gradient's sum: a range of
// rows of the convolution's output, for a range of output channels.
type weightGradKBlock struct {
	firstRow, numRows, firstChannel, numChannels int
	// firstScratchRow is the row of the scratch maps convOutputScratch at which the K
	// block's output gradient begins. It is 0 in the first stage, whose scratch
	// maps hold only one K block.
	firstScratchRow int
	// accumulate is 0 for the first K block, which overwrites the parameter
	// gradients. It is 1 for the later K blocks, which add to them.
	accumulate uintptr
}

func (s *stagePlan) hasPooling() bool { return s.Pooling != Unpooled }

// computeConvOutputGrad backpropagates the stage's output gradient gy through the
// pooling and the activation, for the rows and channels of one K block. It
// writes the gradient of the convolution's output to convOutputScratch.
func (b *stageBackwardPass) computeConvOutputGrad(kBlock weightGradKBlock) {
	gy, g := &b.gy, &b.convOutputScratch
	for o := kBlock.firstChannel; o < kBlock.firstChannel+kBlock.numChannels; o++ {
		switch b.Pooling {
		case Unpooled:
			b.activationBackward(b.Activation, b.output, gy.pixelAddress(0, o, kBlock.firstRow, 0), gy, g.pixelAddress(0, o, kBlock.firstScratchRow, 0), g, o, kBlock.firstRow, kBlock.numRows)
			continue
		case MaxPooled:
			p := gy.pixelAddress(0, o, kBlock.firstRow/2, 0)
			b.activationBackward(b.Activation, b.output, p, gy, p, gy, o, kBlock.firstRow/2, kBlock.numRows/2)
		}
		b.setPoolingArgs(b.threadState, gy.pixelAddress(0, o, kBlock.firstRow/2, 0), gy, g.pixelAddress(0, o, kBlock.firstScratchRow, 0), g, kBlock.numRows/2)
		if b.Pooling == MaxPooled {
			b.poolingArgs.argmax = b.argmax.pixelAddress(b.exampleGroupIndex, o, kBlock.firstRow/2, 0)
			loops.Active().maxPoolBackward(&b.poolingArgs)
			continue
		}
		b.poolingArgs.savedActivation, b.poolingArgs.savedActivationRowStride = b.activatedConvOutput.pixelAddress(b.exampleGroupIndex, o, kBlock.firstRow, 0), uintptr(b.activatedConvOutput.rowBytes())
		loops.Active().avgPoolBackward[b.Activation](&b.poolingArgs)
	}
}

// clearConvOutputGradPadding zeroes the one-pixel padding around each channel of the
// scratch maps that hold the gradient of the convolution's output.
func (b *stageBackwardPass) clearConvOutputGradPadding() {
	row := b.convOutputScratch.rowBytes() / 4
	for rest := b.convOutputScratch.data[:b.convOutputScratch.floatsPerExample()*numLanes]; len(rest) > 0; {
		plane := rest[:b.convOutputScratch.planeBytes()/4]
		rest = rest[len(plane):]
		clear(plane[:row+numLanes])
		for y := 1; y <= b.convOutputScratch.h; y++ {
			clear(plane[(y+1)*row-numLanes : (y+1)*row+numLanes])
		}
		clear(plane[len(plane)-row+numLanes:])
	}
}

// activationBackward computes the backward pass of the activation a, gx = gy ·
// a′(y), for numRows rows of channel o. y holds the activation's saved outputs,
// and is read from firstRow on. gy and gx point to the first row of each
// gradient, and gyMaps and gxMaps give their row strides.
func (b *stageBackwardPass) activationBackward(a elementwise.Activation, y *batchInLanesMaps, gy unsafe.Pointer, gyMaps *batchInLanesMaps, gx unsafe.Pointer, gxMaps *batchInLanesMaps, o, firstRow, numRows int) {
	b.elementwiseArgs = elementwise.Rows{
		X: y.pixelAddress(b.exampleGroupIndex, o, firstRow, 0), XRowStride: uintptr(y.rowBytes()),
		G: gy, GRowStride: uintptr(gyMaps.rowBytes()), Y: gx, YRowStride: uintptr(gxMaps.rowBytes()),
		NumRows: uintptr(numRows), RowLength: uintptr(y.w * numLanes),
	}
	if a != elementwise.Identity {
		elementwise.Loops.Active()[a.BackwardOp()](&b.elementwiseArgs)
	} else if gx != gy {
		for r := range uintptr(numRows) {
			copy(unsafe.Slice(isa.Float32At(gx, r*b.elementwiseArgs.YRowStride, 0), b.elementwiseArgs.RowLength), unsafe.Slice(isa.Float32At(gy, r*b.elementwiseArgs.GRowStride, 0), b.elementwiseArgs.RowLength))
		}
	}
}

// accumulateBiasGrad adds one K block of the convolution's output gradient to
// each example's bias gradient. With max pooling it sums the gradient of the
// pooled output instead, which has the same values without the zeros of the
// positions that were not a maximum.
func (b *stageBackwardPass) accumulateBiasGrad(kBlock weightGradKBlock) {
	g, row := &b.convOutputScratch, kBlock.firstScratchRow
	if b.Pooling == MaxPooled {
		g, row, kBlock.numRows = &b.gy, kBlock.firstRow/2, kBlock.numRows/2
	}
	s := &b.weightGradArgs
	*s = laneSum{
		outputGradChannelStride: uintptr(g.planeBytes()), outputGradRowSkipBytes: uintptr(g.rowBytes() - g.w*vectorBytes),
		numOutputRows: uintptr(kBlock.numRows), numOutputColumns: uintptr(g.w), weightGradOutChannelStride: vectorBytes, addsToWeightGrad: kBlock.accumulate,
		input: unsafe.Pointer(&gemm.OnesVector), outputGrad: g.pixelAddress(0, kBlock.firstChannel, row, 0), weightGrad: b.paramGradAddress(b.Conv.NumWeights() + kBlock.firstChannel),
	}
	s.runOnAllLanes(loops.Active().weightGradByTapsAndChannels[1][kBlock.numChannels])
}

// accumulateWeightGrad adds one K block to each example's weight gradient: the
// products of the convolution's output gradient with its input. In each kernel
// row, it covers the given number of taps, beginning with column kw.
func (b *stageBackwardPass) accumulateWeightGrad(kBlock weightGradKBlock, kw, taps int) {
	c, g, s, f := b.Conv, &b.convOutputScratch, &b.weightGradArgs, loops.Active().weightGradByTapsAndChannels[taps][kBlock.numChannels]
	step, row := c.StrideW*vectorBytes, c.StrideH*b.paddedInput.rowBytes()
	*s = laneSum{
		inputStridePerOutputPixel: uintptr(step), inputRowSkipBytes: uintptr(row - g.w*step),
		outputGradChannelStride: uintptr(g.planeBytes()), outputGradRowSkipBytes: uintptr(g.rowBytes() - g.w*vectorBytes),
		numOutputRows: uintptr(kBlock.numRows), numOutputColumns: uintptr(g.w), weightGradOutChannelStride: uintptr(c.C * c.KH * c.KW * vectorBytes), addsToWeightGrad: kBlock.accumulate,
	}
	for k := range c.C * c.KH {
		ch, kh := k/c.KH, k%c.KH
		s.input = b.paddedInput.pixelAddress(b.exampleGroupIndex, ch, kBlock.firstRow*c.StrideH+kh-c.PadH, kw-c.PadW)
		s.outputGrad, s.weightGrad = g.pixelAddress(0, kBlock.firstChannel, kBlock.firstScratchRow, 0), b.paramGradAddress((kBlock.firstChannel*c.C*c.KH+k)*c.KW+kw)
		s.runOnAllLanes(f)
	}
}

// paramGradAddress returns the address of the vector that holds the gradient of
// one parameter for the current 16 examples. paramIndex counts the stage's
// weights first, and then its biases.
func (b *stageBackwardPass) paramGradAddress(paramIndex int) unsafe.Pointer {
	return unsafe.Pointer(&b.perExampleParamGrads[(b.exampleGroupIndex*b.numParams+paramIndex)*numLanes])
}

// computeInputGrad computes gx, the gradient of the stage's input, by direct
// convolution over the gradient of the convolution's output. It handles each
// pair of a row phase and a column phase of the stride separately.
func (b *stageBackwardPass) computeInputGrad() {
	c, gx := b.Conv, &b.gx
	if !b.allInputsGetGradient {
		clear(gx.data[:gx.floatsPerExample()*numLanes])
	}
	b.tileArgs = laneTile{
		xTileStride: 2 * vectorBytes, clampMin: tensor.NoClampMin, bias: unsafe.Pointer(&negativeZeroBias),
		yTileStride: uintptr(2 * c.StrideW * vectorBytes), yChannelStride: uintptr(gx.planeBytes()),
	}
	at := 0
	for _, ph := range b.inputGradStridePhasesByAxis[0] {
		for _, pw := range b.inputGradStridePhasesByAxis[1] {
			for _, p := range b.inputGradPanels {
				b.computeInputGradPhase(ph, pw, p, at)
				at += c.O * ph.NumTaps * pw.NumTaps * p.numChannels
			}
		}
	}
}

// computeInputGradPhase computes the input gradient for the pixels of one row
// phase and one column phase of the stride, and for one panel of input
// channels. The panel's packed weights begin at weightOffset. Adjacent 2×2
// tiles that need the same kernel taps share one call of the micro-kernel.
func (b *stageBackwardPass) computeInputGradPhase(rowPhase, colPhase stridePhase, p weightPanel, weightOffset int) {
	t, gx, row := &b.tileArgs, &b.gx, b.convOutputScratch.rowBytes()
	t.xRowStride, t.yRowStride = uintptr(row), uintptr(rowPhase.stride*gx.rowBytes())
	if rowPhase.NumInputPositions == 1 {
		t.xRowStride, t.yRowStride = 0, 0
	}
	t.xColumnStride, t.yColumnStride = vectorBytes, uintptr(colPhase.stride*vectorBytes)
	if colPhase.NumInputPositions == 1 {
		t.xColumnStride, t.yColumnStride = 0, 0
	}
	for i := 0; i < rowPhase.NumInputPositions; i += 2 {
		i := max(0, min(i, rowPhase.NumInputPositions-2))
		top, bottom := rowPhase.tapRangeOfPixelPair(i)
		if top >= bottom {
			continue
		}
		t.numKernelRows = uintptr(bottom - top)
		t.xChannelSkipBytes = uintptr(b.convOutputScratch.planeBytes() - (bottom-top)*row)
		t.weightsChannelSkipBytes = uintptr(4 * (rowPhase.NumTaps - bottom + top) * colPhase.NumTaps * p.numChannels)
		for j := 0; j < colPhase.NumInputPositions; {
			first := max(0, min(j, colPhase.NumInputPositions-2))
			left, right := colPhase.tapRangeOfPixelPair(first)
			t.numTiles, j = 1, j+2
			for l, r := colPhase.tapRangeOfPixelPair(j); j+2 <= colPhase.NumInputPositions && l == left && r == right; l, r = colPhase.tapRangeOfPixelPair(j) {
				t.numTiles, j = t.numTiles+1, j+2
			}
			if left >= right {
				continue
			}
			t.numKernelColumns = uintptr(right - left)
			t.xKernelRowSkipBytes = uintptr(row - (right-left)*vectorBytes)
			t.weightsKernelRowSkipBytes = uintptr(4 * (colPhase.NumTaps - right + left) * p.numChannels)
			t.y = gx.pixelAddress(0, p.firstChannel, rowPhase.FirstInputPosition+i*rowPhase.stride, colPhase.FirstInputPosition+first*colPhase.stride)
			b.runInputGradKBlocks(p, rowPhase.FirstOutputPosition+i+top, colPhase.FirstOutputPosition+first+left, weightOffset+(top*colPhase.NumTaps+left)*p.numChannels, rowPhase.NumTaps*colPhase.NumTaps*p.numChannels)
		}
	}
}

// runInputGradKBlocks runs the convolution micro-kernel on the prepared tiles
// of the input gradient, once for each K block of output channels. The tiles
// read the convolution's output gradient from pixel (row, col) on. Their packed
// weights begin at weightOffset, and those of successive output channels are
// weightStride floats apart.
func (b *stageBackwardPass) runInputGradKBlocks(p weightPanel, row, col, weightOffset, weightStride int) {
	t, outputs, y := &b.tileArgs, b.channelsPerKBlock(), b.tileArgs.y
	for o := 0; o < b.Conv.O; o += outputs {
		t.numInputChannels, t.addsToOutput = uintptr(min(outputs, b.Conv.O-o)), 0
		if o > 0 {
			t.addsToOutput = 1
		}
		t.x, t.weights, t.y = b.convOutputScratch.pixelAddress(0, o, row, col), unsafe.Pointer(&b.packedInputGradWeights[weightOffset+o*weightStride]), y
		t.runOnAllLanes(loops.Active().convByChannels[p.numChannels])
	}
}

// maxParamsPerReduceTask is the highest number of parameters whose gradients
// one task sums over the batch. It determines the number of tasks and their
// scratch memory, and does not affect the results.
const maxParamsPerReduceTask = 128

// A reduceGradientsJob is a Plan whose thread pool tasks sum the examples'
// parameter gradients over the batch. Each task handles a range of the weights
// and biases of one stage.
type reduceGradientsJob Plan

// numReduceTasks returns the number of tasks that sum the parameter gradients
// of all stages over the batch.
func (l *Plan) numReduceTasks() int {
	n := 0
	for _, s := range l.stages {
		n += s.numReduceTasks()
	}
	return n
}

func (s *stagePlan) numReduceTasks() int {
	return (s.numParams + maxParamsPerReduceTask - 1) / maxParamsPerReduceTask
}

// reduceScratchFloats returns how many floats of scratch memory a task needs to
// sum parameter gradients over the batch. The task needs 16 lanes for each
// parameter to add groups of examples, and one float for each parameter at each
// level of the tree of micro-batches.
func (l *Plan) reduceScratchFloats() int {
	return maxParamsPerReduceTask * (numLanes + bits.Len(uint(len(l.microBatchPlacements))))
}

func (l *reduceGradientsJob) Do(th *threads.Thread, task int) {
	space := th.Space((*Plan)(l).reduceScratchFloats())
	sum, space := space[:maxParamsPerReduceTask*numLanes], space[maxParamsPerReduceTask*numLanes:]
	for i, s := range l.stages {
		if n := s.numReduceTasks(); task >= n {
			task -= n
			continue
		}
		low := task * maxParamsPerReduceTask
		dst := space[:min(maxParamsPerReduceTask, s.numParams-low)]
		r := gradientTreeReducer{l, threadStates.Of(th), s, low, sum}
		r.sumMicroBatches(0, len(l.microBatchPlacements), dst, space[maxParamsPerReduceTask:])
		weights := s.Conv.NumWeights()
		if low < weights {
			copy(l.callArgs.gw[i][low:], dst)
		}
		if low+len(dst) > weights {
			skip := max(0, weights-low)
			copy(l.callArgs.gb[i][low+skip-weights:], dst[skip:])
		}
		return
	}
}

// A gradientTreeReducer sums the examples' gradients over the batch, for a
// range of one stage's parameters that begins at firstParam. It adds the
// examples of each micro-batch, and then adds the micro-batches in the fixed
// binary tree.
type gradientTreeReducer struct {
	*reduceGradientsJob
	*threadState
	stage      *stagePlan
	firstParam int
	// exampleGroupSumScratch holds the lane-by-lane sum of the gradients of a
	// micro-batch that spans several groups of 16 examples.
	exampleGroupSumScratch []float32
}

// sumMicroBatches writes the sum of the gradients of the micro-batches [low,
// high) to dst, adding them in the fixed binary tree of tree.Sum. It returns
// false, and leaves dst unchanged, if all these micro-batches are empty.
func (r gradientTreeReducer) sumMicroBatches(low, high int, dst, scratch []float32) bool {
	if high-low == 1 {
		return r.sumOneMicroBatch(&r.microBatchPlacements[low], dst)
	}
	mid := (low + high) / 2
	if !r.sumMicroBatches(low, mid, dst, scratch) {
		return r.sumMicroBatches(mid, high, dst, scratch)
	}
	other := scratch[:len(dst)]
	if r.sumMicroBatches(mid, high, other, scratch[maxParamsPerReduceTask:]) {
		for i, v := range other {
			dst[i] += v
		}
	}
	return true
}

// sumOneMicroBatch writes the sum of the gradients of the examples in
// micro-batch m to dst. It returns false, and leaves dst unchanged, if the
// micro-batch is empty.
func (r gradientTreeReducer) sumOneMicroBatch(m *microBatchPlacement, dst []float32) bool {
	if m.numExamples == 0 {
		return false
	}
	x := r.paramGradsOfExampleGroup(m.firstExampleGroup, len(dst))
	if m.numExamples > numLanes {
		x = r.sumOverExampleGroups(m, len(dst))
	}
	present := min(m.numExamples, numLanes)
	whole := 0
	if log := bits.Len(uint(present)) - 1; present == 1<<log && log >= 2 {
		if whole = len(dst) &^ 3; whole > 0 {
			r.laneReduceArgs = laneFold{vectors: unsafe.Pointer(&x[m.firstLane]), sums: unsafe.Pointer(&dst[0]), numVectors: uintptr(whole)}
			loops.Active().horizontalSumByLog2Lanes[log](&r.laneReduceArgs)
		}
	}
	for i := whole; i < len(dst); i++ {
		v := laneVector(x[i*numLanes:])
		dst[i] = sumLanesAsTree(&v, m.firstLane, present)
	}
	return true
}

// paramGradsOfExampleGroup returns the gradients of count parameters, beginning with
// firstParam, for one group of 16 examples. Each parameter has 16 floats, one
// for each example.
func (r gradientTreeReducer) paramGradsOfExampleGroup(group, count int) []float32 {
	return r.stage.perExampleParamGrads[(group*r.stage.numParams+r.firstParam)*numLanes:][:count*numLanes]
}

// sumOverExampleGroups adds the gradients of count parameters over a micro-batch's
// groups of 16 examples, lane by lane and in the order of the groups. The
// result has 16 partial sums for each parameter.
func (r gradientTreeReducer) sumOverExampleGroups(m *microBatchPlacement, count int) []float32 {
	sum := r.exampleGroupSumScratch[:count*numLanes]
	x := r.paramGradsOfExampleGroup(m.firstExampleGroup, count)
	for rest, group := m.numExamples-numLanes, m.firstExampleGroup+1; rest > 0; rest, group = rest-numLanes, group+1 {
		more := r.paramGradsOfExampleGroup(group, count)
		if rest >= numLanes {
			r.elementwiseArgs = elementwise.Rows{
				X: unsafe.Pointer(&more[0]), G: unsafe.Pointer(&x[0]), Y: unsafe.Pointer(&sum[0]), NumRows: 1, RowLength: uintptr(count * numLanes),
			}
			elementwise.Loops.Active()[elementwise.OpAdd](&r.elementwiseArgs)
		} else {
			copy(sum, x)
			for i := range count {
				for l := range rest {
					sum[i*numLanes+l] += more[i*numLanes+l]
				}
			}
		}
		x = sum
	}
	return sum
}

// sumLanesAsTree returns the sum of the n lanes of the vector v that begin at
// lane first. It adds them pairwise as a binary tree, and ignores all other
// lanes. It may overwrite these n lanes.
func sumLanesAsTree(v *laneVector, first, n int) float32 {
	if n == numLanes {
		return (((v[0] + v[1]) + (v[2] + v[3])) + ((v[4] + v[5]) + (v[6] + v[7]))) +
			(((v[8] + v[9]) + (v[10] + v[11])) + ((v[12] + v[13]) + (v[14] + v[15])))
	}
	for ; n > 1; n = (n + 1) / 2 {
		for i := range n / 2 {
			v[first+i] = v[first+2*i] + v[first+2*i+1]
		}
		if n%2 == 1 {
			v[first+n/2] = v[first+n-1]
		}
	}
	return v[first]
}

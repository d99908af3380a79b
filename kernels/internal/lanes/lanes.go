// Package lanes computes the first convolutions of a network with few channels,
// together with their activations and 2×2 pooling. It vectorises over the
// batch: each of the 16 lanes of a vector holds a different example. Up to 16
// examples that share their vectors are an example group, and one task takes an
// example group through all stages. kernels.Lanes documents the exported
// methods, the formulas and the reduction order.
//
// Start with Plan, and with stagePlan, which holds the packed weights and the
// buffers of one Stage. In the backward pass, gy is the gradient of a stage's
// output, gx is the gradient of its input, and g is the gradient of its
// convolution's output before the activation. The other files are:
//
//	maps.go           the memory layout of feature maps, and the assignment of examples to lanes
//	forward.go        the forward pass, and LeNet's subsampling in both directions
//	backward.go       the backward pass, and the reduction of gradients over the examples
//	toomcook.go       Toom-Cook convolution for kernels that are 5 wide
//	toomcook_pack.go  the transform and packing of weights for Toom-Cook convolution
//	microkernels.go   the arguments of the micro-kernels, and their generic versions in Go
package lanes

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Pooling selects the 2×2 pooling that a Stage applies after its convolution
// and activation.
type Pooling uint8

// The kinds of 2×2 pooling that can follow a convolution. Their values must
// equal those of kernels.Pooling. Subsampled is LeNet's average pooling with a
// trainable coefficient and shift.
const (
	Unpooled Pooling = iota
	MaxPooled
	AveragePooled
	Subsampled
)

// A Stage describes one convolution, together with the activation and the
// pooling that follow the convolution.
type Stage struct {
	Conv       tensor.Conv
	Activation elementwise.Activation
	Pooling    Pooling
	// After is the stage's second activation, which follows the pooling. It
	// applies only if the pooling is Subsampled.
	After elementwise.Activation
}

func (s Stage) NumBiases() int {
	if s.Pooling == Subsampled {
		return 3 * s.Conv.O
	}
	return s.Conv.O
}

const (
	// maxSupportedChannels is the highest number of input channels, and of output
	// channels, of a convolution that this package accepts.
	maxSupportedChannels = 16
	// maxStageFloatsPerExample limits the floats that one example keeps in one
	// stage: its padded input and its convolution's output. 16 examples then
	// need at most 1 MiB, and stay in the L2 cache.
	maxStageFloatsPerExample = 1 << 14
)

func (s Stage) IsSupported() bool {
	c := s.Conv
	if c.GroupCount() > 1 || c.C > maxSupportedChannels || c.O > maxSupportedChannels || c.KH*c.KW > split.MaxKBlockSize || c.OutW() > split.MaxKBlockSize {
		return false
	}
	kept := c.OutputElements()
	if s.Pooling == MaxPooled {
		kept /= 4
	}
	return c.C*(c.H+2*c.PadH)*(c.W+2*c.PadW)+kept <= maxStageFloatsPerExample && (s.Pooling == Unpooled || c.OutH() >= 2 && c.OutW() >= 2)
}

func (s Stage) OutputShape() (o, h, w int) {
	h, w = s.Conv.OutH(), s.Conv.OutW()
	if s.Pooling != Unpooled {
		h, w = h/2, w/2
	}
	return s.Conv.O, h, w
}

// A Plan computes the forward and backward pass of a sequence of convolution
// stages, with 16 examples in the lanes of each vector. It holds the packed
// weights, and the activations that Forward saves for Backward. A Plan is not
// safe for concurrent use. kernels.Lanes documents the reduction order.
type Plan struct {
	stages []*stagePlan
	// lastStageOutput holds the feature maps that the last stage computes, before
	// Forward transposes them to the caller's NCHW layout.
	lastStageOutput      batchInLanesMaps
	exampleGroups        []exampleIndexByLane
	microBatchPlacements []microBatchPlacement
	numExamples          int
	callArgs             struct {
		x, y   []float32
		gy     []float32
		gw, gb [][]float32
	}
}

func New(stages []Stage) *Plan {
	l := &Plan{}
	for i, s := range stages {
		if !s.IsSupported() {
			panic(fmt.Sprintf("kernels: Lanes: stage %d, %+v, does not fit", i, s))
		}
		c := s.Conv
		if i > 0 {
			o, h, w := stages[i-1].OutputShape()
			if o != c.C || h != c.H || w != c.W {
				panic(fmt.Sprintf("kernels: Lanes: stage %d takes %d×%d×%d, the one before it gives %d×%d×%d", i, c.C, c.H, c.W, o, h, w))
			}
		}
		l.stages = append(l.stages, newStagePlan(s, i == 0))
	}
	if len(stages) == 0 {
		panic("kernels: Lanes of no stages")
	}
	o, h, w := stages[len(stages)-1].OutputShape()
	l.lastStageOutput = batchInLanesMaps{c: o, h: h, w: w}
	return l
}

func (l *Plan) PackWeights(w [][]float32, backward bool) {
	tensor.CheckLength("Lanes.Pack", "w", len(w), len(l.stages))
	for i, s := range l.stages {
		tensor.CheckLength("Lanes.Pack", "w", len(w[i]), s.Conv.NumWeights())
		if s.toomCookTilesPerRow > 0 {
			s.packToomCookWeights(w[i], backward)
			continue
		}
		s.packForwardWeights(w[i])
		if backward && i > 0 {
			s.packInputGradWeights(w[i])
		}
	}
}

func (l *Plan) ShareWeights(from *Plan) {
	tensor.CheckLength("Lanes.Share", "from", len(from.stages), len(l.stages))
	for i, s := range l.stages {
		packed := from.stages[i]
		if s.Stage != packed.Stage {
			panic(fmt.Sprintf("kernels: Lanes.Share: %+v cannot use the weights of %+v", s.Stage, packed.Stage))
		}
		s.forwardPanels, s.packedForwardWeights, s.inputGradPanels, s.packedInputGradWeights = packed.forwardPanels, packed.packedForwardWeights, packed.inputGradPanels, packed.packedInputGradWeights
	}
}

func (l *Plan) Forward(p *threads.Pool, cuts []int, x []float32, biases [][]float32, y []float32) {
	const op = "Lanes.Forward"
	first := l.stages[0].Conv
	n := tensor.CheckedBatchSize(op, cuts)
	tensor.CheckLength(op, "x", len(x), n*first.InputElements())
	tensor.CheckLength(op, "y", len(y), n*l.lastStageOutput.floatsPerExample())
	tensor.CheckLength(op, "b", len(biases), len(l.stages))
	for i, s := range l.stages {
		tensor.CheckLength(op, "b", len(biases[i]), s.NumBiases())
		s.biasAndSubsampleParams = append(s.biasAndSubsampleParams[:0], biases[i]...)
	}
	l.assignExamplesToLanes(cuts)
	l.reserveForwardBuffers(p)
	l.callArgs.x, l.callArgs.y = x, y
	p.Run(len(l.exampleGroups), (*forwardJob)(l))
	l.callArgs.x, l.callArgs.y = nil, nil
}

func (l *Plan) Backward(p *threads.Pool, gy []float32, gw, gb [][]float32) {
	const op = "Lanes.Backward"
	tensor.CheckLength(op, "gy", len(gy), l.numExamples*l.lastStageOutput.floatsPerExample())
	tensor.CheckLength(op, "gw", len(gw), len(l.stages))
	tensor.CheckLength(op, "gb", len(gb), len(l.stages))
	for i, s := range l.stages {
		tensor.CheckLength(op, "gw", len(gw[i]), s.Conv.NumWeights())
		tensor.CheckLength(op, "gb", len(gb[i]), s.NumBiases())
		s.perExampleParamGrads = floats.GrownAligned(s.perExampleParamGrads, len(l.exampleGroups)*s.numParams*numLanes)
	}
	gyFloats, gFloats, toomCookFloats := l.backwardScratchFloats()
	p.Reserve(gyFloats + gFloats + toomCookFloats)
	l.callArgs.gy = gy
	p.Run(len(l.exampleGroups), (*backwardJob)(l))
	l.callArgs.gw, l.callArgs.gb = gw, gb
	p.Reserve(l.reduceScratchFloats())
	p.Run(l.numReduceTasks(), (*reduceGradientsJob)(l))
	l.callArgs.gy, l.callArgs.gw, l.callArgs.gb = nil, nil, nil
}

func (l *Plan) MemoryBytes(numExamples int) int {
	groups := (numExamples + numLanes - 1) / numLanes
	floatsPerExample := l.lastStageOutput.floatsPerExample()
	for _, s := range l.stages {
		floatsPerExample += s.paddedInput.floatsPerExample() + s.activatedConvOutput.floatsPerExample() + s.poolingWindowMeans.floatsPerExample() + s.argmax.floatsPerExample() + s.numParams
	}
	return 4 * numLanes * groups * floatsPerExample
}

// reserveForwardBuffers allocates each stage's feature maps for all groups of
// 16 examples, and the threads' scratch memory for the forward pass. It also
// points each stage's output at the next stage's input.
func (l *Plan) reserveForwardBuffers(p *threads.Pool) {
	groups := len(l.exampleGroups)
	for i, s := range l.stages {
		s.paddedInput.allocateExampleGroups(groups)
		s.activatedConvOutput.allocateExampleGroups(groups)
		s.poolingWindowMeans.allocateExampleGroups(groups)
		s.argmax.allocateExampleGroups(groups)
		s.output = &l.lastStageOutput
		if i+1 < len(l.stages) {
			s.output = &l.stages[i+1].paddedInput
		}
	}
	l.lastStageOutput.allocateExampleGroups(groups)
	space := l.lastStageOutput.floatsPerExample()
	for _, s := range l.stages {
		space = max(space, s.forwardScratchFloats())
	}
	p.Reserve(space)
}

// A threadState holds the structs that one thread's tasks pass by address: the
// arguments of the micro-kernels, and the descriptors of the thread's scratch
// feature maps. Only that thread uses them.
type threadState struct {
	tileArgs        laneTile
	weightGradArgs  laneSum
	poolingArgs     laneWindows
	transposeArgs   laneBlocks
	laneReduceArgs  laneFold
	toomCookArgs    lanePoints
	elementwiseArgs elementwise.Rows

	// gy and gx are the gradients of the current stage's output and input, for
	// one group of 16 examples. Both use the same scratch memory, so gx
	// overwrites gy.
	gy, gx batchInLanesMaps
	// convOutputScratch holds scratch feature maps at the resolution of the
	// convolution's output. The forward pass keeps the convolution's sums there
	// until max pooling. The backward pass keeps the gradient of the
	// convolution's output there.
	convOutputScratch batchInLanesMaps
}

var threadStates = threads.NewLocal[threadState]()

// A stagePlan holds the state of one convolution stage: its packed weights, and
// the feature maps of all examples that the forward pass saves for the backward
// pass. Concurrent tasks write only the parts that belong to their own group of
// 16 examples.
type stagePlan struct {
	Stage
	paddedInput batchInLanesMaps
	// activatedConvOutput holds the convolution's output after the activation, for the
	// backward pass of average pooling and subsampling. It is empty in other
	// stages.
	activatedConvOutput batchInLanesMaps
	// poolingWindowMeans holds the mean of each 2×2 pooling window, for LeNet's
	// subsampling. It is empty in other stages.
	poolingWindowMeans batchInLanesMaps
	// argmax holds the position, 0 to 3, of the maximum in each 2×2 window of
	// max pooling. It is empty in other stages.
	argmax batchInLanesMaps
	output *batchInLanesMaps
	// convOutputGradShape is the shape of the scratch maps for the gradient of the
	// convolution's output. These maps have one pixel of zero padding on each
	// side. The first stage computes no input gradient, so its maps are unpadded
	// and hold only the rows of one K block.
	convOutputGradShape batchInLanesMaps
	outputGradShape     batchInLanesMaps

	// numParams is the number of the stage's trainable parameters: weights,
	// biases, and the coefficients and shifts of subsampling.
	numParams int

	// convOutputH and convOutputW are the height and width of the convolution's output. They
	// exclude a last odd row or column that no 2×2 pooling window covers.
	convOutputH, convOutputW int
	// toomCookTilesPerRow is the number of 5-pixel Toom-Cook tiles in a row of
	// the convolution's output. It is 0 if the stage uses direct convolution
	// instead.
	toomCookTilesPerRow int
	// weightGradKBlocks divides the weight gradient's sum over the output rows
	// into K blocks. It counts rows of the convolution's output, or rows of 2×2
	// windows if the stage has pooling.
	weightGradKBlocks split.Partition

	forwardPanels        []weightPanel
	packedForwardWeights []float32
	// biasAndSubsampleParams holds the bias of each output channel. With LeNet's subsampling, the
	// channels' coefficients and then their shifts follow the biases.
	biasAndSubsampleParams []float32
	// inputGradStridePhasesByAxis lists the stride phases into which the backward-data pass
	// splits the convolution's input. Element 0 has the phases of the rows, and
	// element 1 has the phases of the columns.
	inputGradStridePhasesByAxis [2][]stridePhase
	// allInputsGetGradient is true if the backward-data micro-kernels write
	// every pixel of the input gradient. Otherwise the input gradient must be
	// zeroed first.
	allInputsGetGradient   bool
	inputGradPanels        []weightPanel
	packedInputGradWeights []float32

	// toomCookWeights holds each kernel row evaluated at the nine Toom-Cook
	// points, in the layout [o][c][kh][point]. It is nil if the stage uses
	// direct convolution.
	toomCookWeights []float32
	// toomCookForwardPackIndices and toomCookInputGradPackIndices are the gather tables that
	// pack Toom-Cook weights. For each element of packedForwardWeights and
	// packedInputGradWeights, they hold its index in toomCookWeights.
	toomCookForwardPackIndices, toomCookInputGradPackIndices []int32

	// perExampleParamGrads holds each example's gradients of the stage's parameters,
	// before the reduction over the batch. Its layout is [group of 16
	// examples][weights, then biases][16 lanes].
	perExampleParamGrads []float32
}

// A weightPanel describes one panel of packed weights: the range of channels
// that one call of a micro-kernel computes, and the offset of the panel's first
// weight in the packed buffer.
type weightPanel struct{ firstChannel, numChannels, weightOffset int }

// negativeZeroBias is a bias of −0 for each channel, which the micro-kernels
// get when no bias should be added. Adding −0 changes no value, whereas adding
// +0 would turn a sum of −0 into +0.
var negativeZeroBias = func() (v [maxSupportedChannels]float32) {
	for i := range v {
		v[i] = float32(math.Copysign(0, -1))
	}
	return v
}()

// maxWeightGradKBlockProducts is the highest number of products in one K block
// of a weight gradient's sum, unless a single row has more. With so few
// products, the output gradient and the inputs of a K block stay in the L1
// cache. Changing the limit changes the results' bits.
const maxWeightGradKBlockProducts = 112

func newStagePlan(s Stage, isFirstStage bool) *stagePlan {
	c := s.Conv
	o, h, w := s.OutputShape()
	st := &stagePlan{Stage: s, convOutputH: h, convOutputW: w}
	st.numParams = c.NumWeights() + st.NumBiases()
	st.paddedInput = batchInLanesMaps{c: c.C, h: c.H, w: c.W, padH: c.PadH, padW: c.PadW}
	st.outputGradShape = batchInLanesMaps{c: o, h: h, w: w}
	if s.Pooling != Unpooled {
		st.convOutputH, st.convOutputW = 2*h, 2*w
	}
	if st.usesAveragePooling() {
		st.activatedConvOutput = batchInLanesMaps{c: o, h: st.convOutputH, w: st.convOutputW}
	}
	switch s.Pooling {
	case Subsampled:
		st.poolingWindowMeans = batchInLanesMaps{c: o, h: h, w: w}
	case MaxPooled:
		st.argmax = batchInLanesMaps{c: o, h: h, w: w}
	}
	if st.hasPooling() {
		st.weightGradKBlocks = split.EvenPartition(h, max(1, maxWeightGradKBlockProducts/(2*st.convOutputW)))
	} else {
		st.weightGradKBlocks = split.EvenPartition(h, max(1, maxWeightGradKBlockProducts/st.convOutputW))
	}
	st.convOutputGradShape = batchInLanesMaps{c: o, h: st.convOutputH, w: st.convOutputW, padH: 1, padW: 1}
	if isFirstStage {
		st.convOutputGradShape = batchInLanesMaps{c: o, h: st.weightGradKBlocks.MaxPartLength() * (st.convOutputH / h), w: st.convOutputW}
	}
	if !isFirstStage && s.suitsToomCook() {
		st.toomCookTilesPerRow = st.convOutputW / toomCookTileWidth
	}
	rows, allRows := stridePhases(c.H, c.KH, c.StrideH, c.PadH, st.convOutputH)
	columns, allColumns := stridePhases(c.W, c.KW, c.StrideW, c.PadW, st.convOutputW)
	st.inputGradStridePhasesByAxis, st.allInputsGetGradient = [2][]stridePhase{rows, columns}, allRows && allColumns
	return st
}

// channelsPerKBlock returns how many channels one K block of the convolution's
// sum covers. These are input channels in the forward pass, and output channels
// in the backward-data pass.
func (s *stagePlan) channelsPerKBlock() int { return split.MaxKBlockSize / (s.Conv.KH * s.Conv.KW) }

// splitIntoPanels divides the channels evenly into weight panels of at most
// maxPerPanel channels, one panel for each call of a micro-kernel. Each channel
// takes weightsPerChannel floats in the packed buffer. The result reuses the
// memory of panels.
func splitIntoPanels(panels []weightPanel, channels, maxPerPanel, weightsPerChannel int) []weightPanel {
	panels = panels[:0]
	parts := split.EvenPartition(channels, maxPerPanel)
	for i := range parts.NumParts {
		first, n := parts.Part(i)
		panels = append(panels, weightPanel{first, n, first * weightsPerChannel})
	}
	return panels
}

// packForwardWeights packs the weights w for the forward pass of the direct
// convolution, in panels of output channels. The packed layout is
// [panel][c][kh][kw][o].
func (s *stagePlan) packForwardWeights(w []float32) {
	c := s.Conv
	taps := c.C * c.KH * c.KW
	s.forwardPanels = splitIntoPanels(s.forwardPanels, c.O, loops.Active().maxConvChannels, taps)
	s.packedForwardWeights = floats.GrownAligned(s.packedForwardWeights, len(w))
	for _, p := range s.forwardPanels {
		to := s.packedForwardWeights[p.weightOffset:]
		for o := range p.numChannels {
			for k, f := range w[(p.firstChannel+o)*taps:][:taps] {
				to[k*p.numChannels+o] = f
			}
		}
	}
}

// A stridePhase is one phase of a strided convolution's backward-data pass: the
// input rows (or columns) that have the same remainder modulo the stride.
// Element i of the phase is input row To + i·stride. The output rows First+i …
// First+i+Taps−1 contribute to its gradient, through the kernel rows LastTap,
// LastTap−stride, and so on.
type stridePhase struct {
	tensor.BackwardDataStridePhase
	stride     int
	outputSize int // number of rows (or columns) of the convolution's output
}

// stridePhases splits one axis of a strided convolution's input into phases for
// the backward-data pass, and omits the phases without a kernel tap.
// allPixelsReached reports whether every pair of pixels, which the micro-kernel
// computes together, receives a gradient from some output.
func stridePhases(inputSize, kernel, stride, pad, outputSize int) (phases []stridePhase, allPixelsReached bool) {
	lines := tensor.BackwardDataStridePhases(inputSize, kernel, stride, pad)
	allPixelsReached = len(lines) == min(stride, inputSize)
	for _, line := range lines {
		p := stridePhase{line, stride, outputSize}
		for i := 0; i < p.NumInputPositions; i += 2 {
			low, high := p.tapRangeOfPixelPair(max(0, min(i, p.NumInputPositions-2)))
			allPixelsReached = allPixelsReached && low < high
		}
		phases = append(phases, p)
	}
	return phases, allPixelsReached
}

// tapRangeOfPixelPair returns the range [low, high) of the stride phase's
// kernel taps that connect its input pixel i or i+1 with an existing output
// pixel.
func (p stridePhase) tapRangeOfPixelPair(i int) (low, high int) {
	at := p.FirstOutputPosition + i
	return max(0, -1-at), max(0, min(p.NumTaps, p.outputSize-at))
}

// packInputGradWeights packs the weights w for the backward-data pass, in
// panels of input channels for each pair of stride phases. The packed layout is
// [row phase][column phase][panel][o][tap row][tap column][c]. The kernel taps
// are reversed, so that they have the order of the output pixels that they
// multiply.
func (s *stagePlan) packInputGradWeights(w []float32) {
	c := s.Conv
	s.inputGradPanels = splitIntoPanels(s.inputGradPanels, c.C, loops.Active().maxConvChannels, 0)
	s.packedInputGradWeights = floats.GrownAligned(s.packedInputGradWeights, len(w))
	at := 0
	for _, ph := range s.inputGradStridePhasesByAxis[0] {
		for _, pw := range s.inputGradStridePhasesByAxis[1] {
			for _, p := range s.inputGradPanels {
				for o := range c.O {
					at = s.packPhaseTaps(at, w[o*c.C*c.KH*c.KW:], ph, pw, p)
				}
			}
		}
	}
}

func (s *stagePlan) packPhaseTaps(offset int, w []float32, rowPhase, colPhase stridePhase, panel weightPanel) int {
	c := s.Conv
	for i := range rowPhase.NumTaps {
		for j := range colPhase.NumTaps {
			tap := (rowPhase.LastTap-i*rowPhase.stride)*c.KW + colPhase.LastTap - j*colPhase.stride
			for ch := range panel.numChannels {
				s.packedInputGradWeights[offset] = w[(panel.firstChannel+ch)*c.KH*c.KW+tap]
				offset++
			}
		}
	}
	return offset
}

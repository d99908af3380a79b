// Package norm computes batch, group, layer and local response normalisation,
// per-channel affine transforms, and gates, on NHWC feature maps.
// Normalisation, ChannelAffine and SqueezeExciteGate fuse the residual addition and the
// activation that follow them. Their wrappers in package kernels
// document the exported methods.
//
// Start with Normalisation, and with channelwisePass in columns.go, whose inner
// loops these three types share. The loops treat feature maps as a matrix. A
// row is one pixel, or several adjacent pixels if that fills the SIMD vectors
// better (multiPixelRowLayout). Each column has its own coefficients and sums. A table of
// coefficients or sums consists of planes: a plane is an array with one value
// for each column. A pixel block is a fixed number of consecutive pixels. It is
// the work of one task, and sums are cut at its end, like a GEMM's sums at the
// end of a K block. The other files are:
//
//	unit.go         the statistics of one micro-batch or example, and the coefficients that follow from them
//	moments.go      batch statistics that several normalisations share, as in a DenseNet block
//	channelwise.go  per-channel affine transforms and activations
//	gate.go         multiplication by a factor for each example and channel
//	strips.go       fusion of these passes with the neighbouring convolutions
//	sweeps.go       inner loops for that fusion, which a convolution calls for 16 channels at a time
//	layer.go        layer normalisation
//	lrn.go          local response normalisation
//
// Most tests are in package kernels. To run all:
//
//	go test ./kernels ./kernels/internal/norm
package norm

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Shape describes a batch or group normalisation of examples with C channels
// and Pixels pixels. Groups is 0 for batch normalisation. Shape has the same
// fields as kernels.Norm.
type Shape struct {
	C, Pixels, Groups int
	Epsilon           float32
}

// A Normalisation is the plan of a batch or group normalisation. It divides the
// batch into units with their own statistics: micro-batches for batch
// normalisation, and examples for group normalisation. The forward and the
// backward pass each read a unit twice: a reduction pass computes per-channel
// sums, and a result pass writes the output or the input gradient. Backward
// uses the statistics of the preceding Forward. A Normalisation is not safe for
// concurrent use.
type Normalisation struct {
	shape Shape
	multiPixelRowLayout
	microBatchCuts             []int
	statsByMicroBatchOrExample []microBatchOrExampleStats
	// microBatchOrExampleSpans points to the pixel range and the coefficients of each element
	// of statsByMicroBatchOrExample, in order.
	microBatchOrExampleSpans []*pixelSpan
	// momentsPrecomputed is true if ComputeSharedBatchMoments has already computed the
	// sums for the mean and the variance, so that the next Forward skips its
	// reduction pass.
	momentsPrecomputed bool

	// The fields from scale to frozenCoefficients hold the state of the running
	// forward or backward call.
	scale, shift    []float32
	reductionPass   fusedStripPass
	writeResultPass channelwisePass
	// statsComputedByAllThreads is the micro-batch or example that all threads are normalising
	// together.
	statsComputedByAllThreads *microBatchOrExampleStats
	// channelBlocksByTask divides the channels of statsComputedByAllThreads among the tasks
	// that turn its sums into coefficients. It counts blocks of channelsPerBlock
	// channels.
	channelBlocksByTask split.Partition
	channelsPerBlock    int
	// frozenCoefficients is the table of per-channel mean, scale and shift of a
	// batch normalisation with frozen running statistics. It is nil except
	// during BackwardWithFrozenStats.
	frozenCoefficients []float32

	// reductionBegunByAdjacentLayer is true if a neighbouring layer has begun the
	// reduction pass of the next forward or backward call, by writing its result
	// through a strips.ConvOutput of this normalisation.
	reductionBegunByAdjacentLayer bool
	meanSamplePixels              []int
	lazyOutputPass                fusedStripPass
	lazyInputGrad                 materialiseInputGradJob

	microBatchTreeSum split.MicroBatchTreeSum
}

func NewNormalisation(s Shape) *Normalisation {
	if s.C < 1 || s.Pixels < 1 || s.Groups < 0 || s.C%max(s.Groups, 1) != 0 {
		panic(fmt.Sprintf("kernels: normalisation %+v", s))
	}
	return &Normalisation{shape: s, multiPixelRowLayout: newMultiPixelRowLayout(s.C)}
}

func (n *Normalisation) MemoryBytes(cuts []int) int {
	examples, units := cuts[len(cuts)-1], len(cuts)-1
	if n.shape.Groups > 0 {
		units = examples
	}
	// bytes of the float64 accumulators and the float32 stack that sum over
	// micro-batches
	sums := 2 * n.numChannels * (8 + 4*split.MaxTreeStackDepth(cuts))
	return 4*n.perChannelArrayStride*(units*(numCoefficientPlanes+2)+2*n.numPixelBlocks(examples*n.shape.Pixels)) + 8*units*numPerChannelStatsArrays*n.numChannels + sums
}

func (n *Normalisation) Forward(p *threads.Pool, cuts []int, scale, shift []float32, activation Activation, x, z, y tensor.Maps) {
	const op = "Normalisation.Forward"
	y.CheckSize(op, "y", tensor.CheckedBatchSize(op, cuts)*n.shape.Pixels, n.numChannels)
	n.runForward(p, op, cuts, scale, shift, n.forwardPass(activation, x, z, y))
}

// runForward computes the mean and the variance of each micro-batch or example,
// and the normalisation's coefficients. It then runs writeResultPass to write the
// normalised output, unless that pass has no output maps.
func (n *Normalisation) runForward(p *threads.Pool, op string, cuts []int, scale, shift []float32, writeResultPass channelwisePass) {
	tensor.CheckedBatchSize(op, cuts)
	tensor.CheckLength(op, "shift", len(shift), n.numChannels)
	if scale != nil {
		tensor.CheckLength(op, "scale", len(scale), n.numChannels)
	}
	n.splitIntoMicroBatchesOrExamples(cuts)
	n.beginOrResumeReduction(n.momentsPass(writeResultPass.operands[operandX]))
	n.writeResultPass, n.scale, n.shift = writeResultPass, scale, shift
	n.runPasses(p, op)
	n.momentsPrecomputed = false
}

// beginReduction makes pass the normalisation's current reduction pass, which
// computes per-channel sums, and marks all pixels as not yet summed.
func (n *Normalisation) beginReduction(pass channelwisePass) {
	n.reductionPass = fusedStripPass{pass, n.microBatchOrExampleSpans}
	n.reductionPass.resetProgress()
}

// beginOrResumeReduction begins a new pass that computes per-channel sums. If a
// fused neighbouring layer has already begun the same kind of pass through a
// strips.ConvOutput, it keeps that pass and its partial sums instead.
func (n *Normalisation) beginOrResumeReduction(pass channelwisePass) {
	if !n.reductionBegunByAdjacentLayer || n.reductionPass.formula != pass.formula {
		n.beginReduction(pass)
	}
	n.reductionBegunByAdjacentLayer = false
}

func (n *Normalisation) Backward(p *threads.Pool, activation Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.Backward"
	gy.CheckSize(op, "gy", tensor.CheckedBatchSize(op, n.microBatchCuts)*n.shape.Pixels, n.numChannels)
	activationGrad, inputGrad := n.backwardPasses(activation, x, z, gy, gx, add)
	n.beginOrResumeReduction(activationGrad)
	n.writeResultPass = inputGrad
	n.runPasses(p, op)
}

func (n *Normalisation) BackwardWithFrozenStats(p *threads.Pool, cuts []int, forward *ChannelAffine, variance []float32, activation Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.BackwardGiven"
	gy.CheckSize(op, "gy", tensor.CheckedBatchSize(op, cuts)*n.shape.Pixels, n.numChannels)
	tensor.CheckLength(op, "variance", len(variance), n.numChannels)
	n.splitIntoMicroBatchesOrExamples(cuts)
	inverse := n.statsByMicroBatchOrExample[0].invStdDev
	for c, v := range variance {
		inverse[c] = 1 / math.Sqrt(float64(v)+float64(n.shape.Epsilon))
	}
	for i := range n.statsByMicroBatchOrExample {
		copy(n.statsByMicroBatchOrExample[i].invStdDev, inverse)
	}
	n.reductionPass.channelwisePass, n.writeResultPass = n.backwardPasses(activation, x, z, gy, gx, add)
	n.frozenCoefficients = forward.coefficients
	n.runPasses(p, op)
	n.frozenCoefficients = nil
}

func (n *Normalisation) WriteScaleAndShiftGrads(gscale, gshift []float32) {
	n.sumChannelVectorsOverBatch(gscale, gshift, func(u *microBatchOrExampleStats, gscale, gshift []float64) {
		for c := range gscale {
			gscale[c] += float64(u.channelProductSums[c] * u.invStdDev[c])
			gshift[c] += u.channelSums[c]
		}
	})
}

func (n *Normalisation) WriteSumsForRunningStats(fallbackVariance, mean, variance []float32) {
	n.sumChannelVectorsOverBatch(mean, variance, func(u *microBatchOrExampleStats, mean, variance []float64) {
		values := float64(u.endPixel - u.firstPixel)
		examples := values / float64(n.shape.Pixels)
		unbiased := examples * values / max(values-1, 1)
		for c, m := range n.coefficientPlane(u.coefficients, coeffPlaneMean) {
			mean[c], variance[c] = examples*float64(m), unbiased*u.variance[c]
			if values == 1 {
				variance[c] = float64(fallbackVariance[c])
			}
		}
	})
}

// sumChannelVectorsOverBatch sums two per-channel vectors over the batch, and writes the
// totals to first and second. add must add the contribution of one statistics
// unit, which is a micro-batch or an example. The units of a micro-batch are
// added in order, and the micro-batches are added in the fixed binary tree.
func (n *Normalisation) sumChannelVectorsOverBatch(first, second []float32, add func(u *microBatchOrExampleStats, first, second []float64)) {
	next := 0
	sums := n.microBatchTreeSum.Sum(n.microBatchCuts, 2*n.numChannels, func(_, end int, total []float64) {
		for ; next < len(n.statsByMicroBatchOrExample) && n.statsByMicroBatchOrExample[next].endPixel <= end*n.shape.Pixels; next++ {
			add(&n.statsByMicroBatchOrExample[next], total[:n.numChannels], total[n.numChannels:])
		}
	})
	copy(first, sums[:n.numChannels])
	copy(second, sums[n.numChannels:])
}

// splitIntoMicroBatchesOrExamples divides the batch into the units that have their own mean and
// variance: the non-empty micro-batches for batch normalisation, and the
// examples for group normalisation. cuts are the boundaries of the
// micro-batches.
func (n *Normalisation) splitIntoMicroBatchesOrExamples(cuts []int) {
	n.microBatchCuts, n.statsByMicroBatchOrExample = append(n.microBatchCuts[:0], cuts...), n.statsByMicroBatchOrExample[:0]
	for m, end := range cuts[1:] {
		size := end - cuts[m]
		if n.shape.Groups > 0 {
			size = 1
		}
		for low := cuts[m]; low < end; low += size {
			i := len(n.statsByMicroBatchOrExample)
			n.statsByMicroBatchOrExample = slices.Grow(n.statsByMicroBatchOrExample, 1)[:i+1]
			n.statsByMicroBatchOrExample[i].setPixelRange(n, low*n.shape.Pixels, (low+size)*n.shape.Pixels)
		}
	}
	n.microBatchOrExampleSpans = n.microBatchOrExampleSpans[:0]
	for i := range n.statsByMicroBatchOrExample {
		n.microBatchOrExampleSpans = append(n.microBatchOrExampleSpans, &n.statsByMicroBatchOrExample[i].pixelSpan)
	}
}

// runPasses runs the reduction pass and the result pass over all statistics
// units (micro-batches or examples). Threads take whole units as long as there
// is one unit for each thread. All threads then work together on each remaining
// unit, unless the units are too small to divide.
func (n *Normalisation) runPasses(p *threads.Pool, op string) {
	pixels := n.statsByMicroBatchOrExample[len(n.statsByMicroBatchOrExample)-1].endPixel
	n.reductionPass.checkOperandSizes(op, pixels)
	n.writeResultPass.checkOperandSizes(op, pixels)
	whole := len(n.statsByMicroBatchOrExample)
	if pixels/whole > n.pixelsPerBlock {
		whole -= whole % p.Threads()
	}
	p.Run(whole, (*microBatchOrExamplePerTaskJob)(n))
	for i := whole; i < len(n.statsByMicroBatchOrExample); i++ {
		n.statsComputedByAllThreads = &n.statsByMicroBatchOrExample[i]
		n.statsComputedByAllThreads.runPasses(func(numBlocks int) { p.Run(numBlocks, (*pixelBlockPerTaskJob)(n)) }, func() { n.sumsToCoefficientsInParallel(p) })
	}
	n.scale, n.shift, n.reductionPass, n.writeResultPass = nil, nil, fusedStripPass{}, channelwisePass{}
}

// A microBatchOrExamplePerTaskJob is a Normalisation whose thread pool tasks each run both
// passes over one whole statistics unit (a micro-batch or an example).
type microBatchOrExamplePerTaskJob Normalisation

func (j *microBatchOrExamplePerTaskJob) Do(th *threads.Thread, task int) {
	u := &j.statsByMicroBatchOrExample[task]
	u.runPasses(func(numBlocks int) {
		for i := range numBlocks {
			u.computePixelBlock(th, i)
		}
	}, func() { u.sumsToCoefficients(0, j.numChannels) })
}

// A pixelBlockPerTaskJob is a Normalisation whose thread pool tasks divide a single
// micro-batch or example among them. Each task runs the current pass over one
// block of its pixels.
type pixelBlockPerTaskJob Normalisation

func (j *pixelBlockPerTaskJob) Do(th *threads.Thread, task int) {
	j.statsComputedByAllThreads.computePixelBlock(th, task)
}

// sumsToCoefficientsInParallel turns the per-channel sums of the micro-batch or example
// that all threads share into the normalisation's coefficients. It divides the
// channels among parallel tasks.
func (n *Normalisation) sumsToCoefficientsInParallel(p *threads.Pool) {
	size := max(float64sPerCacheLine/n.channelsPerNormGroup(), 1) * n.channelsPerNormGroup()
	groups := split.EvenPartition(n.numChannels, size).NumParts
	n.channelBlocksByTask = split.Partition{NumItems: groups, NumParts: min(groups, p.Threads(), (len(n.statsComputedByAllThreads.sumsByPixelBlock)+coefficientCostInAdditions*n.numChannels)/minAdditionsPerCoefficientTask+1)}
	n.channelsPerBlock = size
	p.Run(n.channelBlocksByTask.NumParts, (*sumsToCoefficientsJob)(n))
}

const (
	// float64sPerCacheLine is the number of channels whose float64 sums fill a
	// cache line. Parallel tasks divide the channels in blocks of about this
	// size.
	float64sPerCacheLine = 8
	// minAdditionsPerCoefficientTask is the amount of work, in additions of partial
	// sums, that justifies one more parallel task for turning a normalisation's
	// sums into coefficients.
	minAdditionsPerCoefficientTask = 4 << 10
	// coefficientCostInAdditions estimates the time to compute one channel's
	// normalisation coefficients, as a number of additions of partial sums.
	coefficientCostInAdditions = 16
)

// channelsPerNormGroup returns how many channels share one mean and variance:
// the size of a group for group normalisation, and 1 for batch normalisation.
func (n *Normalisation) channelsPerNormGroup() int {
	if n.shape.Groups > 0 {
		return n.numChannels / n.shape.Groups
	}
	return 1
}

// A sumsToCoefficientsJob is a Normalisation whose thread pool tasks turn the
// sums of one micro-batch or example into normalisation coefficients. Each task
// handles a range of channels.
type sumsToCoefficientsJob Normalisation

func (j *sumsToCoefficientsJob) Do(_ *threads.Thread, task int) {
	j.statsComputedByAllThreads.sumsToCoefficients(j.channelsPerBlock*j.channelBlocksByTask.PartStart(task), min(j.channelsPerBlock*j.channelBlocksByTask.PartStart(task+1), j.numChannels))
}

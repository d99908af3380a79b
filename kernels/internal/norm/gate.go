package norm

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A SqueezeExciteGate is the plan of a multiplication of feature maps by a factor for each
// example and channel, as in squeeze-and-excitation: y =
// activation(x·factors[n][c] + z). It is not safe for concurrent use.
type SqueezeExciteGate struct {
	multiPixelRowLayout
	pixelsPerExample int
	// exampleSpans has one pixel range for each example. Its coefficient table
	// holds the example's gate factors.
	exampleSpans []*pixelSpan
	// sumsByPixelBlock holds the per-channel partial sums of each block of
	// pixels, in the layout [example][pixel block][channel].
	sumsByPixelBlock []float32
	// currentPass is the loop over the feature maps that the running call
	// executes, or that a fused neighbouring layer executes through the sink
	// from OutputGradSink.
	currentPass fusedStripPass
	// backwardBegunByNextLayer is true if OutputGradSink has returned a sink
	// through which the following layer begins the work of the next
	// BackwardFactors.
	backwardBegunByNextLayer bool
	lazyOutputPass           fusedStripPass

	// inputGradSink is the destination of the input gradient during
	// BackwardData, and is notified of each finished block of pixels. It is
	// empty in all other calls.
	inputGradSink strips.ConvOutput
}

func NewSqueezeExciteGate(channels, pixels int) *SqueezeExciteGate {
	return &SqueezeExciteGate{multiPixelRowLayout: newMultiPixelRowLayout(channels), pixelsPerExample: pixels}
}

func (g *SqueezeExciteGate) MemoryBytes(numExamples int) int {
	return 4 * numExamples * g.perChannelArrayStride * (numCoefficientPlanes + 3*g.numPixelBlocks(g.pixelsPerExample))
}

func (g *SqueezeExciteGate) GlobalAveragePool(p *threads.Pool, x tensor.Maps, means []float32) {
	g.beginPass("Gate.Means", g.momentsPass(x), means)
	g.sumChannelsPerExample(p, means)
	elementwise.RunWithScalar("Divide", elementwise.OpDivide, means, means, float32(g.pixelsPerExample))
}

func (g *SqueezeExciteGate) Forward(p *threads.Pool, factors []float32, a Activation, x, z, y tensor.Maps) {
	g.beginPass("Gate.Forward", g.forwardPass(a, x, z, y), factors)
	g.setCoefficients(coeffPlaneScale, factors)
	g.runPass(p)
}

func (g *SqueezeExciteGate) LazyOutput(factors []float32, a Activation, x tensor.Maps) strips.ConvInput {
	g.beginPass("Gate.Output", g.forwardPass(a, x, tensor.Maps{}, tensor.Maps{}), factors)
	g.setCoefficients(coeffPlaneScale, factors)
	g.lazyOutputPass = g.currentPass
	return g.lazyOutputPass.asLazyInput()
}

func (g *SqueezeExciteGate) OutputGradSink(factors []float32, a Activation, x, gy tensor.Maps) strips.ConvOutput {
	g.beginFactorGradPass("Gate.OutputGradient", factors, a, x, tensor.Maps{}, gy)
	g.backwardBegunByNextLayer = true
	return strips.ConvOutput{Maps: gy, ListenerMapsToPrefetch: x, Listener: &g.currentPass}
}

func (g *SqueezeExciteGate) beginFactorGradPass(op string, factors []float32, a Activation, x, z, gy tensor.Maps) {
	activationGrad, _ := g.backwardPasses(a, x, z, gy, tensor.Maps{}, false)
	g.beginPass(op, activationGrad, factors)
	g.setCoefficients(coeffPlaneScale, factors)
}

func (g *SqueezeExciteGate) BackwardFactors(p *threads.Pool, factors []float32, a Activation, x, z, gy tensor.Maps, gfactors []float32) {
	const op = "Gate.BackwardFactors"
	if !g.backwardBegunByNextLayer {
		g.beginFactorGradPass(op, factors, a, x, z, gy)
	}
	g.backwardBegunByNextLayer = false
	if gfactors == nil {
		g.runPass(p)
		return
	}
	tensor.CheckLength(op, "gfactors", len(gfactors), len(factors))
	g.sumChannelsPerExample(p, gfactors)
}

func (g *SqueezeExciteGate) BackwardData(p *threads.Pool, factors, offsets []float32, gy tensor.Maps, gx strips.ConvOutput, add bool) {
	if offsets != nil {
		tensor.CheckLength("Gate.BackwardData", "lifts", len(offsets), len(factors))
	}
	// The input-gradient loop multiplies its operand x by a coefficient that is
	// 0 for a gate, so gy can stand in for x.
	_, inputGrad := g.backwardPasses(Activation{}, gy, tensor.Maps{}, gy, gx.Maps, add)
	g.beginPass("Gate.BackwardData", inputGrad, factors)
	g.setCoefficients(coeffPlaneScale, factors)
	g.setCoefficients(coeffPlaneInputGradOffset, offsets)
	g.inputGradSink = gx
	g.runPass(p)
}

// beginPass checks the sizes of pass's operands, and makes pass the gate's
// current loop over the feature maps. It derives the number of examples from
// the length of perExampleChannels, which has the shape [N][C].
func (g *SqueezeExciteGate) beginPass(op string, pass channelwisePass, perExampleChannels []float32) {
	n := tensor.CountExamples(op, "a vector", len(perExampleChannels), g.numChannels)
	pass.checkOperandSizes(op, n*g.pixelsPerExample)
	for i := len(g.exampleSpans); i < n; i++ {
		g.exampleSpans = append(g.exampleSpans, &pixelSpan{coefficients: floats.Aligned(numCoefficientPlanes * g.perChannelArrayStride)})
		g.exampleSpans[i].setPixelRange(g.multiPixelRowLayout, i*g.pixelsPerExample, (i+1)*g.pixelsPerExample)
	}
	g.currentPass, g.backwardBegunByNextLayer = fusedStripPass{pass, g.exampleSpans[:n]}, false
	g.currentPass.resetProgress()
}

// setCoefficients copies values into the given plane of each example's table of
// per-channel coefficients. values has the shape [N][C], or is nil for zeros.
func (g *SqueezeExciteGate) setCoefficients(plane int, values []float32) {
	for i, u := range g.currentPass.spans {
		if values == nil {
			clear(g.coefficientPlane(u.coefficients, plane))
		} else {
			copy(g.coefficientPlane(u.coefficients, plane), values[i*g.numChannels:])
		}
		g.repeatCoeffsForEachRowPixel(u.coefficients, plane, plane)
	}
}

func (g *SqueezeExciteGate) runPass(p *threads.Pool) {
	tasks := len(g.currentPass.spans) * g.numPixelBlocks(g.pixelsPerExample)
	if g.currentPass.isReduction() {
		g.sumsByPixelBlock = floats.GrownAligned(g.sumsByPixelBlock, tasks*g.numChannels)
	}
	p.Run(tasks, (*squeezeExciteGateJob)(g))
	g.currentPass, g.inputGradSink = fusedStripPass{}, strips.ConvOutput{}
}

// sumChannelsPerExample runs the gate's current pass, which must compute per-channel
// sums. It then adds the pixel blocks of each example in order, and writes the
// results to totals, which has the shape [N][C].
func (g *SqueezeExciteGate) sumChannelsPerExample(p *threads.Pool, totals []float32) {
	g.runPass(p)
	for i := range len(totals) / g.numChannels {
		sumRowsInto(p.Caller(), tensor.NthSlice(totals, i, g.numChannels), tensor.NthSlice(g.sumsByPixelBlock, i, g.numPixelBlocks(g.pixelsPerExample)*g.numChannels))
	}
}

// sumRowsInto treats rows as a matrix with len(sum) columns, and overwrites sum
// with the sum of its rows. It adds the rows in order.
func sumRowsInto(th *threads.Thread, sum, rows []float32) {
	for rows = rows[copy(sum, rows):]; len(rows) > 0; rows = rows[len(sum):] {
		elementwise.AddTo(th, sum, rows[:len(sum)])
	}
}

// A squeezeExciteGateJob is a SqueezeExciteGate whose thread pool tasks each run the current pass over
// one block of one example's pixels.
type squeezeExciteGateJob SqueezeExciteGate

func (j *squeezeExciteGateJob) Do(th *threads.Thread, task int) {
	numBlocks := j.numPixelBlocks(j.pixelsPerExample)
	u, i := j.currentPass.spans[task/numBlocks], task%numBlocks
	if !j.currentPass.isReduction() {
		pass, low := j.currentPass.channelwisePass, u.firstPixel+i*j.pixelsPerBlock
		high := min(low+j.pixelsPerBlock, u.endPixel)
		pass.coefficients = u.coefficients
		pass.runPixels(th, low, high, nil)
		j.inputGradSink.ReportFinishedStrip(th, strips.Strip{FirstPixel: low, NumPixels: high - low, FirstChannel: 0, NumChannels: j.numChannels})
		return
	}
	j.currentPass.advanceBlockSums(th, u, i, j.pixelsPerBlock)
	sums := tensor.NthSlice(u.sumsByPixelBlock, i, 2*j.perChannelArrayStride)
	if j.currentPass.formula != formMoments {
		// the gradient of the gate's factors is the second plane of sums, Σ g·x
		sums = sums[j.perChannelArrayStride:]
	}
	sumRowsInto(th, tensor.NthSlice(j.sumsByPixelBlock, task, j.numChannels), sums[:j.floatsPerRow()])
}

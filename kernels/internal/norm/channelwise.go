package norm

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A ChannelAffine is the plan of a per-channel affine transform with a fused
// residual addition and activation: y = activation((x − mean[c])·scale[c] +
// shift[c] + z). It is not safe for concurrent use.
type ChannelAffine struct {
	multiPixelRowLayout
	initialScale float32
	// coefficients is the table of each channel's mean, scale and shift. It is
	// nil until its first use.
	coefficients []float32

	// numPixels and passes describe the running Forward or Backward call: the
	// size of its feature maps, and the loops that it runs over them.
	numPixels int
	passes    []channelwisePass

	// lazyOutputPixelSpan covers all pixels of the lazily computed result that LazyOutput returns.
	lazyOutputPixelSpan pixelSpan
	lazyOutputPass      fusedStripPass
}

func NewChannelAffine(channels int, scale float32) *ChannelAffine {
	return &ChannelAffine{multiPixelRowLayout: newMultiPixelRowLayout(channels), initialScale: scale}
}

func (w *ChannelAffine) ensureCoefficients() {
	if w.coefficients != nil {
		return
	}
	w.coefficients = floats.Aligned(numCoefficientPlanes * w.perChannelArrayStride)
	for i := range w.floatsPerRow() {
		w.coefficients[coeffPlaneScale*w.perChannelArrayStride+i] = w.initialScale
	}
}

func (w *ChannelAffine) SetCoefficients(mean, scale, shift []float32) {
	w.ensureCoefficients()
	for plane, v := range [...][]float32{coeffPlaneMean: mean, coeffPlaneScale: scale, coeffPlaneShift: shift} {
		tensor.CheckLength("Channelwise.Set", "a vector", len(v), w.numChannels)
		copy(w.coefficientPlane(w.coefficients, plane), v)
	}
	w.repeatCoeffsForEachRowPixel(w.coefficients, coeffPlaneMean, coeffPlaneShift)
}

func (w *ChannelAffine) Forward(p *threads.Pool, pixels int, activation Activation, x, z, y tensor.Maps) {
	y.CheckSize("Channelwise.Forward", "y", pixels, w.numChannels)
	w.passes = append(w.passes, w.forwardPass(activation, x, z, y))
	w.runPasses(p, "Channelwise.Forward", pixels)
}

func (w *ChannelAffine) LazyOutput(pixels int, activation Activation, x tensor.Maps) strips.ConvInput {
	x.CheckSize("Channelwise.Output", "x", pixels, w.numChannels)
	w.ensureCoefficients()
	w.lazyOutputPixelSpan = pixelSpan{endPixel: pixels, coefficients: w.coefficients}
	w.lazyOutputPass = fusedStripPass{w.forwardPass(activation, x, tensor.Maps{}, tensor.Maps{}), append(w.lazyOutputPass.spans[:0], &w.lazyOutputPixelSpan)}
	return w.lazyOutputPass.asLazyInput()
}

func (w *ChannelAffine) Backward(p *threads.Pool, pixels int, activation Activation, x, z, gy, gx tensor.Maps, add bool) {
	gy.CheckSize("Channelwise.Backward", "gy", pixels, w.numChannels)
	activationGrad, inputGrad := w.backwardPasses(activation, x, z, gy, gx, add)
	if activation.Kind != Identity {
		w.passes = append(w.passes, activationGrad)
	}
	if gx.V != nil {
		w.passes = append(w.passes, inputGrad)
	}
	w.runPasses(p, "Channelwise.Backward", pixels)
}

func (w *ChannelAffine) runPasses(p *threads.Pool, op string, pixels int) {
	defer func() {
		clear(w.passes)
		w.passes = w.passes[:0]
	}()
	w.ensureCoefficients()
	for i := range w.passes {
		w.passes[i].checkOperandSizes(op, pixels)
		w.passes[i].coefficients = w.coefficients
	}
	w.numPixels = pixels
	p.Reserve(2 * w.perChannelArrayStride)
	p.Run(w.numPixelBlocks(pixels), (*channelAffineJob)(w))
}

// A channelAffineJob is a ChannelAffine whose thread pool tasks each process one
// block of pixels. A task runs all passes of the call over its block while the
// block is in the cache.
type channelAffineJob ChannelAffine

func (j *channelAffineJob) Do(th *threads.Thread, task int) {
	unused := th.Space(2 * j.perChannelArrayStride)
	for i := range j.passes {
		j.passes[i].runPixels(th, task*j.pixelsPerBlock, min((task+1)*j.pixelsPerBlock, j.numPixels), unused)
	}
}

// An InPlaceActivator adds a residual input to a convolution's output and applies an
// activation, while each finished strip of the output is still in the cache. It
// is a strips.ConvOutputListener, and computes the same result as a ChannelAffine of scale
// 1.
type InPlaceActivator struct{ pass channelwisePass }

// NewInPlaceActivator returns an InPlaceActivator, which applies activations in place, for
// feature maps with at most the given number of channels.
func NewInPlaceActivator(channels int) *InPlaceActivator {
	identity := NewChannelAffine(channels, 1)
	identity.ensureCoefficients()
	return &InPlaceActivator{channelwisePass{multiPixelRowLayout: identity.multiPixelRowLayout, coefficients: identity.coefficients}}
}

// WrapConvOutput wraps a convolution's output y in a strips.ConvOutput that adds the residual
// input z and applies the activation to each finished strip. z may be empty.
// The convolution must report all strips of y. Call ReleaseMaps after y is written.
func (a *InPlaceActivator) WrapConvOutput(activation Activation, z, y tensor.Maps) strips.ConvOutput {
	a.pass.formula, a.pass.activation, a.pass.operands = formValue.withExtraAddendIf(z.V != nil), activation, [numOperands]tensor.Maps{y, z, {}, y}
	return strips.ConvOutput{Maps: y, ListenerMapsToPrefetch: z, Listener: a}
}

// ReleaseMaps drops the InPlaceActivator's references to the feature maps that were passed
// to WrapConvOutput.
func (a *InPlaceActivator) ReleaseMaps() { a.pass.operands = [numOperands]tensor.Maps{} }

func (*InPlaceActivator) OnMeanSamplePixelsWritten() {}

func (a *InPlaceActivator) OnStripFinished(th *threads.Thread, s strips.Strip) {
	pass := a.pass
	if s.NumChannels < pass.numChannels {
		pass.numChannels, pass.pixelsPerRow = s.NumChannels, 1
		for i, m := range pass.operands {
			if m.V != nil {
				pass.operands[i] = m.ChannelWindow(s.FirstChannel)
			}
		}
	}
	pass.runPixels(th, s.FirstPixel, s.FirstPixel+s.NumPixels, nil)
}

// Apply applies the activation in place to the given numbers of pixels and
// leading channels of y. Several threads may call Apply concurrently.
func (a *InPlaceActivator) Apply(th *threads.Thread, activation Activation, y tensor.Maps, pixels, channels int) {
	pass := a.pass.forwardPass(activation, y, tensor.Maps{}, y)
	pass.numChannels, pass.pixelsPerRow, pass.coefficients = channels, 1, a.pass.coefficients
	pass.runPixels(th, 0, pixels, nil)
}

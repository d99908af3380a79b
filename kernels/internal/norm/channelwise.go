package norm

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Channelwise is the plan of a per-channel affine transform with a fused
// residual addition and activation: y = activation((x − mean[c])·scale[c] +
// shift[c] + z). It is not safe for concurrent use.
type Channelwise struct {
	rowLayout
	initialScale float32
	// coefficients is the table of each channel's mean, scale and shift. It is
	// nil until its first use.
	coefficients []float32

	// numPixels and passes describe the running Forward or Backward call: the
	// size of its feature maps, and the loops that it runs over them.
	numPixels int
	passes    []channelwisePass

	// outputSpan covers all pixels of the lazily computed result that Output returns.
	outputSpan pixelSpan
	lazyOutput fusedStripPass
}

func NewChannelwise(channels int, scale float32) *Channelwise {
	return &Channelwise{rowLayout: newRowLayout(channels), initialScale: scale}
}

func (w *Channelwise) ensureCoefficients() {
	if w.coefficients != nil {
		return
	}
	w.coefficients = floats.Aligned(numCoefficientPlanes * w.planeStride)
	for i := range w.floatsPerRow() {
		w.coefficients[planeScale*w.planeStride+i] = w.initialScale
	}
}

func (w *Channelwise) Set(mean, scale, shift []float32) {
	w.ensureCoefficients()
	for plane, v := range [...][]float32{planeMean: mean, planeScale: scale, planeShift: shift} {
		tensor.CheckLength("Channelwise.Set", "a vector", len(v), w.numChannels)
		copy(w.coefficientPlane(w.coefficients, plane), v)
	}
	w.replicateAcrossRow(w.coefficients, planeMean, planeShift)
}

func (w *Channelwise) Forward(p *threads.Pool, pixels int, activation Activation, x, z, y tensor.Maps) {
	y.CheckSize("Channelwise.Forward", "y", pixels, w.numChannels)
	w.passes = append(w.passes, w.forwardPass(activation, x, z, y))
	w.runPasses(p, "Channelwise.Forward", pixels)
}

func (w *Channelwise) Output(pixels int, activation Activation, x tensor.Maps) strips.Input {
	x.CheckSize("Channelwise.Output", "x", pixels, w.numChannels)
	w.ensureCoefficients()
	w.outputSpan = pixelSpan{endPixel: pixels, coefficients: w.coefficients}
	w.lazyOutput = fusedStripPass{w.forwardPass(activation, x, tensor.Maps{}, tensor.Maps{}), append(w.lazyOutput.spans[:0], &w.outputSpan)}
	return w.lazyOutput.asLazyInput()
}

func (w *Channelwise) Backward(p *threads.Pool, pixels int, activation Activation, x, z, gy, gx tensor.Maps, add bool) {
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

func (w *Channelwise) runPasses(p *threads.Pool, op string, pixels int) {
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
	p.Reserve(2 * w.planeStride)
	p.Run(w.numPixelBlocks(pixels), (*channelwiseJob)(w))
}

// A channelwiseJob is a Channelwise whose thread pool tasks each process one
// block of pixels. A task runs all passes of the call over its block while the
// block is in the cache.
type channelwiseJob Channelwise

func (j *channelwiseJob) Do(th *threads.Thread, task int) {
	unused := th.Space(2 * j.planeStride)
	for i := range j.passes {
		j.passes[i].runPixels(th, task*j.pixelsPerBlock, min((task+1)*j.pixelsPerBlock, j.numPixels), unused)
	}
}

// An Activator adds a residual input to a convolution's output and applies an
// activation, while each finished strip of the output is still in the cache. It
// is a strips.Listener, and computes the same result as a Channelwise of scale
// 1.
type Activator struct{ pass channelwisePass }

// NewActivator returns an Activator, which applies activations in place, for
// feature maps with at most the given number of channels.
func NewActivator(channels int) *Activator {
	identity := NewChannelwise(channels, 1)
	identity.ensureCoefficients()
	return &Activator{channelwisePass{rowLayout: identity.rowLayout, coefficients: identity.coefficients}}
}

// Sink wraps a convolution's output y in a strips.Sink that adds the residual
// input z and applies the activation to each finished strip. z may be empty.
// The convolution must report all strips of y. Call ReleaseMaps after y is written.
func (a *Activator) Sink(activation Activation, z, y tensor.Maps) strips.Sink {
	a.pass.formula, a.pass.activation, a.pass.operands = formValue.variantIf(z.V != nil), activation, [numOperands]tensor.Maps{y, z, {}, y}
	return strips.Sink{Maps: y, ListenerOperand: z, Listener: a}
}

// ReleaseMaps drops the Activator's references to the feature maps that were passed
// to Sink.
func (a *Activator) ReleaseMaps() { a.pass.operands = [numOperands]tensor.Maps{} }

func (*Activator) OnSamplesWritten() {}

func (a *Activator) OnStripFinished(th *threads.Thread, s strips.Strip) {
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
func (a *Activator) Apply(th *threads.Thread, activation Activation, y tensor.Maps, pixels, channels int) {
	pass := a.pass.forwardPass(activation, y, tensor.Maps{}, y)
	pass.numChannels, pass.pixelsPerRow, pass.coefficients = channels, 1, a.pass.coefficients
	pass.runPixels(th, 0, pixels, nil)
}

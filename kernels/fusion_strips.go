package kernels

import (
	"unsafe"

	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file has the API with which package nn fuses neighbouring layers on strips of pixels. The fused
// operations are bit-identical to the separate operations, which other programs should call instead.

// A Source is the input of a convolution. Its values are either stored in memory, or computed lazily from
// other feature maps, one strip of pixels at a time. Source{Maps: m} stands for the stored maps m.
type Source struct {
	Maps       // the stored values, or the same-shaped maps from which they are computed
	stripInput strips.ConvInput
}

// Stored reports whether x.Maps holds the input values themselves, so that nothing is computed lazily.
func (x *Source) Stored() bool { return x.stripInput.IsMaterialised() }

// StoredGradient returns the output gradient x as stored maps, and computes it first if it is lazy.
// Afterwards only the result is valid, because it may have overwritten the operands of x.
func (x Source) StoredGradient(p *Pool) Source {
	if x.Stored() {
		return x
	}
	return Source{Maps: Maps(x.stripInput.Materialiser.Materialise(p.threadPool()))}
}

func sourceOf(x strips.ConvInput) Source { return Source{Maps(x.Maps), x} }

func (x Source) toStripInput() strips.ConvInput {
	x.stripInput.Maps = tensor.Maps(x.Maps)
	return x.stripInput
}

// A Sink is the output of a convolution. It may have a listener, which processes each finished strip of
// pixels while the strip is still in the cache. Sink{Maps: m} has no listener.
type Sink struct {
	Maps
	stripSink strips.ConvOutput
}

func sinkOf(y strips.ConvOutput) Sink { return Sink{Maps(y.Maps), y} }

func (y Sink) toStripSink() strips.ConvOutput {
	y.stripSink.Maps = tensor.Maps(y.Maps)
	return y.stripSink
}

// Strips reports whether the convolution supports fusion by strips of pixels: it accepts a lazily
// computed Source, and reports finished output strips to the listener of a Sink.
func (c *Convolution) Strips() bool { return c.algorithm.SupportsStripFusion() }

// ForwardStrips is like Forward, but reads from a Source and writes to a Sink, which can fuse the
// neighbouring layers. x must be stored in memory unless Strips returns true.
func (c *Convolution) ForwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	const op = "Convolution.ForwardStrips"
	c.forward(op, p, n, x, c.biasReLUEpilogue(op, p, b, relu), y.toStripSink())
}

// BackwardStrips computes BackwardWeights, unless gw is nil, and then BackwardData, unless gx is empty.
// Its sources and its sink can fuse the neighbouring layers. x must be stored unless Strips returns
// true.
func (c *Convolution) BackwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool) {
	const op = "Convolution.BackwardStrips"
	n := tensor.CheckedBatchSize(op, cuts)
	if gw != nil {
		c.checkBackwardWeightsArgs(op, n, x, gy.Maps, gw, gb)
	}
	if gx.V != nil {
		c.checkBackwardDataArgs(op, n, gy.Maps, gx.Maps)
	}
	if !c.Strips() || slicesOverlap(gy.V, gx.V) {
		gy = gy.StoredGradient(p)
	}
	c.algorithm.Backward(p.threadPool(), n, x.toStripInput(), gy.toStripInput(), cuts, gw, gb, gx.toStripSink(), add)
}

// slicesOverlap reports whether two slices share memory.
func slicesOverlap(a, b []float32) bool {
	first, second := uintptr(unsafe.Pointer(unsafe.SliceData(a))), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return first < second+uintptr(4*len(b)) && second < first+uintptr(4*len(a))
}

// Output returns the result of Channelwise.Forward, without a residual input, as a Source that a
// convolution computes lazily. The Source is valid until x or the channels' constants change, or until
// the next call of Output.
func (w *Channelwise) Output(pixels int, a FusedActivation, x Maps) Source {
	return sourceOf(w.plan.LazyOutput(pixels, a.toInternal(), x.toInternal()))
}

// Output returns the result of Gate.Forward, without a residual input, as a Source that a convolution
// computes lazily. The Source is valid until x changes, or until the gate is called with other factors.
func (g *Gate) Output(factors []float32, a FusedActivation, x Maps) Source {
	return sourceOf(g.plan.LazyOutput(factors, a.toInternal(), x.toInternal()))
}

// OutputGradient wraps the gate's output gradient gy in a Sink. The following layer writes gy through the
// Sink, which starts the gate's backward pass on each finished strip. The next call on the gate must be
// BackwardFactors, with the same arguments and no residual input. That call does only the remaining work.
func (g *Gate) OutputGradient(factors []float32, a FusedActivation, x, gy Maps) Sink {
	return sinkOf(g.plan.OutputGradSink(factors, a.toInternal(), x.toInternal(), gy.toInternal()))
}

// Input wraps the normalisation's input x in a Sink. The preceding convolution writes x through the Sink,
// which accumulates the mean and variance on each finished strip. The next call on the normalisation must
// be Forward or Output, with the same cuts and x. That call sums only the remaining values.
func (n *Normalisation) Input(cuts []int, x Maps) Sink {
	return sinkOf(n.plan.InputMomentsSink(cuts, x.toInternal()))
}

// Output returns the result of Normalisation.Forward, without a residual input, as a Source that a
// convolution computes lazily. The Source is valid until x changes, or until the next call of Input,
// Forward or Output.
func (n *Normalisation) Output(p *Pool, cuts []int, scale, shift []float32, a FusedActivation, x Maps) Source {
	return sourceOf(n.plan.LazyOutput(p.threadPool(), cuts, scale, shift, a.toInternal(), x.toInternal()))
}

// OutputGradient wraps the normalisation's output gradient gy in a Sink. The following layer writes gy
// through the Sink, which starts the normalisation's backward pass on each finished strip.
//
// Call it after Output, or after Forward without a residual input, with the same a and x. The next call
// must be Backward or InputGradient with the same arguments. That call does only the remaining work.
func (n *Normalisation) OutputGradient(a FusedActivation, x, gy Maps) Sink {
	return sinkOf(n.plan.OutputGradSink(a.toInternal(), x.toInternal(), gy.toInternal()))
}

// InputGradient is like Backward with add set to false, but returns the gradient of x as a Source that a
// convolution computes lazily. The Source is valid until x or gy changes. A convolution that works better
// with stored maps stores the gradient in gx.
func (n *Normalisation) InputGradient(p *Pool, a FusedActivation, x, z, gy, gx Maps) Source {
	return sourceOf(n.plan.BackwardWithLazyInputGrad(p.threadPool(), a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gx.toInternal()))
}

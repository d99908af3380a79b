package kernels

import (
	"fmt"
	"unsafe"

	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file has the API with which package nn fuses neighbouring layers. The fused operations are
// bit-identical to the separate operations, which other programs should call instead.

// A Source is the input of a convolution. Its values are either stored in memory, or computed lazily from
// other feature maps, one strip of pixels at a time. Source{Maps: m} stands for the stored maps m.
//
// Deprecated: only package nn needs it.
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
//
// Deprecated: only package nn needs it.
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
//
// Deprecated: only package nn needs it.
func (c *Convolution) Strips() bool { return c.algorithm.SupportsStripFusion() }

// ForwardStrips is like Forward, but reads from a Source and writes to a Sink, which can fuse the
// neighbouring layers. x must be stored in memory unless Strips returns true.
//
// Deprecated: only package nn needs it.
func (c *Convolution) ForwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	const op = "Convolution.ForwardStrips"
	c.forward(op, p, n, x, c.biasReLUEpilogue(op, p, b, relu), y.toStripSink())
}

// BackwardStrips computes BackwardWeights, unless gw is nil, and then BackwardData, unless gx is empty.
// Its sources and its sink can fuse the neighbouring layers. x must be stored unless Strips returns
// true.
//
// Deprecated: only package nn needs it.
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

// Compact prepares the convolution for inference: calls of Forward with few examples and constant
// weights. The plan may then pack the weights in a smaller layout, or in a layout that suits inputs with
// many zeros. The results do not change. Call Compact before Pack.
//
// Deprecated: only package nn needs it.
func (c *Convolution) Compact() { c.algorithm.PrepareForInference() }

// Fix prepares the layer for inference: calls of Forward with few examples and constant weights. Pack
// then also packs weights that exceed the cache. So the micro-kernel can vectorise over the outputs,
// because a single example cannot fill a vector. The results do not change. Call Fix before Pack or
// Share.
//
// Deprecated: only package nn needs it.
func (l *FullyConnected) Fix() { l.plan.PrepareForInference() }

// Output returns the result of Channelwise.Forward, without a residual input, as a Source that a
// convolution computes lazily. The Source is valid until x or the channels' constants change, or until
// the next call of Output.
//
// Deprecated: only package nn needs it.
func (w *Channelwise) Output(pixels int, a FusedActivation, x Maps) Source {
	return sourceOf(w.plan.LazyOutput(pixels, a.toInternal(), x.toInternal()))
}

// Output returns the result of Gate.Forward, without a residual input, as a Source that a convolution
// computes lazily. The Source is valid until x changes, or until the gate is called with other factors.
//
// Deprecated: only package nn needs it.
func (g *Gate) Output(factors []float32, a FusedActivation, x Maps) Source {
	return sourceOf(g.plan.LazyOutput(factors, a.toInternal(), x.toInternal()))
}

// OutputGradient wraps the gate's output gradient gy in a Sink. The following layer writes gy through the
// Sink, which starts the gate's backward pass on each finished strip. The next call on the gate must be
// BackwardFactors, with the same arguments and no residual input. That call does only the remaining work.
//
// Deprecated: only package nn needs it.
func (g *Gate) OutputGradient(factors []float32, a FusedActivation, x, gy Maps) Sink {
	return sinkOf(g.plan.OutputGradSink(factors, a.toInternal(), x.toInternal(), gy.toInternal()))
}

// Input wraps the normalisation's input x in a Sink. The preceding convolution writes x through the Sink,
// which accumulates the mean and variance on each finished strip. The next call on the normalisation must
// be Forward or Output, with the same cuts and x. That call sums only the remaining values.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) Input(cuts []int, x Maps) Sink {
	return sinkOf(n.plan.InputMomentsSink(cuts, x.toInternal()))
}

// Output returns the result of Normalisation.Forward, without a residual input, as a Source that a
// convolution computes lazily. The Source is valid until x changes, or until the next call of Input,
// Forward or Output.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) Output(p *Pool, cuts []int, scale, shift []float32, a FusedActivation, x Maps) Source {
	return sourceOf(n.plan.LazyOutput(p.threadPool(), cuts, scale, shift, a.toInternal(), x.toInternal()))
}

// OutputGradient wraps the normalisation's output gradient gy in a Sink. The following layer writes gy
// through the Sink, which starts the normalisation's backward pass on each finished strip.
//
// Call it after Output, or after Forward without a residual input, with the same a and x. The next call
// must be Backward or InputGradient with the same arguments. That call does only the remaining work.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) OutputGradient(a FusedActivation, x, gy Maps) Sink {
	return sinkOf(n.plan.OutputGradSink(a.toInternal(), x.toInternal(), gy.toInternal()))
}

// InputGradient is like Backward with add set to false, but returns the gradient of x as a Source that a
// convolution computes lazily. The Source is valid until x or gy changes. A convolution that works better
// with stored maps stores the gradient in gx.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) InputGradient(p *Pool, a FusedActivation, x, z, gy, gx Maps) Source {
	return sourceOf(n.plan.BackwardWithLazyInputGrad(p.threadPool(), a.toInternal(), x.toInternal(), z.toInternal(), gy.toInternal(), gx.toInternal()))
}

// MeasureChannels computes the batch statistics of the channels [first, end) of x once, for several
// batch normalisations. Each of the plans must normalise a prefix of x's channels that has at least end
// channels, as the layers of a DenseNet block do. Call it for successive channel ranges from 0 on, with
// the same cuts. Once a plan has the statistics of all its channels, its next Forward does not compute
// them.
//
// Deprecated: only package nn needs it.
func MeasureChannels(p *Pool, plans []*Normalisation, cuts []int, x Maps, first, end int) {
	norm.ComputeSharedBatchMoments(p.threadPool(), plans, func(n *Normalisation) *norm.Normalisation { return n.plan }, cuts, x.toInternal(), first, end)
}

// A PooledConvolution fuses a convolution with the max pooling after it, as in the stem of a ResNet. It
// computes a few output rows of the convolution at a time, and pools them while they are in the cache. It
// is bit-identical to Convolution.Forward followed by MaxPoolForward. It is not safe for concurrent use.
//
// Deprecated: only package nn needs it.
type PooledConvolution struct {
	conv      *Convolution
	poolShape Pool2D
	plan      *direct.FusedConvMaxPool
}

// NewPooledConvolution fuses the convolution c with the max pooling s. Each call uses the weights that c
// has packed at that time. It returns nil if fusion gains nothing, because c's output stays in the cache
// anyway, or if c's algorithm cannot compute single rows.
//
// Deprecated: only package nn needs it.
func NewPooledConvolution(c *Convolution, s Pool2D) *PooledConvolution {
	panicOnError(s.Check())
	if s.C != c.shape.O || s.H != c.shape.OutH() || s.W != c.shape.OutW() {
		panic(fmt.Sprintf("kernels: NewPooledConvolution: %+v does not pool the output of %+v", s, c.shape))
	}
	if d, ok := c.algorithm.(*direct.Plan); ok && d.ShouldFusePooling(s.toInternal()) {
		return &PooledConvolution{c, s, direct.NewFusedConvMaxPool(d, s.toInternal())}
	}
	return nil
}

// Forward computes the pooled maps y of n examples. The other arguments are those of
// Convolution.Forward.
func (q *PooledConvolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	q.ForwardArg(p, n, x, b, relu, y, nil)
}

// ForwardArg is like Forward, but also writes the positions of the maxima to arg, as MaxPoolForward does.
// arg may be nil.
func (q *PooledConvolution) ForwardArg(p *Pool, n int, x Maps, b []float32, relu bool, y Maps, arg []uint8) {
	const op = "PooledConvolution.Forward"
	q.checkArgs(op, n, x, y, arg)
	q.plan.Forward(p.threadPool(), n, x.toInternal(), q.conv.biasReLUEpilogue(op, p, b, relu), y.toInternal(), arg)
}

// Trains reports whether the fused convolution and pooling support BackwardWeights.
func (q *PooledConvolution) Trains() bool { return q.plan.SupportsBackwardWeights() }

// BackwardWeights computes MaxPoolBackward followed by Convolution.BackwardWeights. It does not store the
// intermediate gradient of the convolution's output.
func (q *PooledConvolution) BackwardWeights(p *Pool, x, gy Maps, arg []uint8, cuts []int, gw, gb []float32) {
	const op = "PooledConvolution.BackwardWeights"
	q.checkArgs(op, tensor.CheckedBatchSize(op, cuts), x, gy, arg)
	q.conv.checkGradientLengths(op, gw, gb)
	q.plan.BackwardWeights(p.threadPool(), x.toInternal(), gy.toInternal(), arg, cuts, gw, gb)
}

func (q *PooledConvolution) checkArgs(op string, n int, x, y Maps, arg []uint8) {
	q.conv.checkInput(op, n, Source{Maps: x})
	y.checkSize(op, "y", n*q.poolShape.OutH()*q.poolShape.OutW(), q.poolShape.C)
	if arg != nil {
		tensor.CheckLength(op, "arg", len(arg), n*q.poolShape.ArgBytes())
	}
}

// A Stage is one convolution of an InvertedResidual, with the activation that follows it.
//
// Deprecated: only package nn needs it.
type Stage struct {
	Conv
	Activation FusedActivation
}

// An InvertedResidual computes the forward pass of an inverted residual block with constant weights
// (Sandler et al., "MobileNetV2: inverted residuals and linear bottlenecks", 2018). Its stages are
//
//   - an optional expansion: a convolution without groups, usually 1×1,
//   - a 3×3 or 5×5 depthwise convolution with a stride of 1 or 2 and "same" padding, which may be
//     TensorFlow's asymmetric padding,
//   - a 1×1 projection, to which a residual input may be added before the activation. A block with an
//     expansion may omit the projection, for example before squeeze-and-excitation.
//
// It computes a few rows at a time, so that the expanded feature maps stay in the cache. Each stage is
// bit-identical to a direct Convolution. If the stage has a residual input or an activation other than
// ReLU, that Convolution is followed by a Channelwise of scale 1. After Pack, callers with different
// pools may use the same InvertedResidual concurrently.
//
// Deprecated: only package nn needs it.
type InvertedResidual struct{ plan *direct.InvertedResidual }

// NewInvertedResidual plans two or three stages, or returns nil if they do not
// form an inverted residual block. addsResidual is true if the block adds a
// residual input.
//
// Deprecated: only package nn needs it.
func NewInvertedResidual(stages []Stage, addsResidual bool) *InvertedResidual {
	return newInvertedResidual(stages, addsResidual, false)
}

// NewMixedInvertedResidual is like NewInvertedResidual, but uses mixed precision. Its stages are
// bit-identical to those of NewMixedConvolution.
//
// Deprecated: only package nn needs it.
func NewMixedInvertedResidual(stages []Stage, addsResidual bool) *InvertedResidual {
	return newInvertedResidual(stages, addsResidual, true)
}

func newInvertedResidual(stages []Stage, addsResidual, mixedPrecision bool) *InvertedResidual {
	var inner []direct.InvertedResidualStage
	for _, s := range stages {
		panicOnError(s.Check())
		if s.Dilated() {
			return nil
		}
		inner = append(inner, direct.InvertedResidualStage{Conv: s.toInternal(), Activation: s.Activation.toInternal(), MixedPrecision: mixedPrecision})
	}
	if plan := direct.NewInvertedResidual(inner, addsResidual); plan != nil {
		return &InvertedResidual{plan}
	}
	return nil
}

// Pack copies the weights [O][C / Groups][KH][KW] and the bias [O] of a stage into the plan. Call
// it once for each stage.
func (r *InvertedResidual) Pack(p *Pool, stage int, w, b []float32) {
	r.plan.Pack(p.threadPool(), stage, w, b)
}

// Forward computes the block's output y from its input x for n examples. z is the residual input, if the
// block has one. All maps may be channel windows of wider maps. y must not overlap x or z.
func (r *InvertedResidual) Forward(p *Pool, n int, x, z, y Maps) {
	r.plan.Forward(p.threadPool(), n, x.toInternal(), z.toInternal(), y.toInternal())
}

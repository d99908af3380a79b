package kernels

import (
	"fmt"
	"unsafe"

	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file has the plumbing with which package nn fuses neighbouring layers. It has the bits of the
// plain operations, which other programs should call instead.

// A Source is maps that a convolution reads. They are stored, or a formula computes each strip
// from stored maps when it is loaded. Source{Maps: m} is m itself.
//
// Deprecated: only package nn needs it.
type Source struct {
	Maps // the values, or the formula's operand, which has the same shape
	rest strips.Input
}

// Stored reports whether x.Maps has the values.
func (x *Source) Stored() bool { return x.rest.Stored() }

func sourceOf(x strips.Input) Source { return Source{Maps(x.Maps), x} }

func (x Source) inner() strips.Input {
	x.rest.Maps = tensor.Maps(x.Maps)
	return x.rest
}

// A Sink is maps that a convolution writes, and perhaps a listener that works on finished strips
// while they are in the cache. Sink{Maps: m} has no listener.
//
// Deprecated: only package nn needs it.
type Sink struct {
	Maps
	rest strips.Sink
}

func sinkOf(y strips.Sink) Sink { return Sink{Maps(y.Maps), y} }

func (y Sink) inner() strips.Sink {
	y.rest.Maps = tensor.Maps(y.Maps)
	return y.rest
}

// Strips reports whether the plan takes sources that are not stored, and reports to sinks.
//
// Deprecated: only package nn needs it.
func (c *Convolution) Strips() bool { return c.algorithm.Strips() }

// ForwardStrips is Forward from a source to a sink. x must be stored unless the plan takes Strips.
//
// Deprecated: only package nn needs it.
func (c *Convolution) ForwardStrips(p *Pool, n int, x Source, b []float32, relu bool, y Sink) {
	const op = "Convolution.ForwardStrips"
	c.forward(op, p, n, x, c.plain(op, p, b, relu), y.inner())
}

// BackwardStrips is BackwardWeights, unless gw is nil, and then BackwardData, unless gx is empty.
// x must be stored unless the plan takes Strips.
//
// Deprecated: only package nn needs it.
func (c *Convolution) BackwardStrips(p *Pool, x, gy Source, cuts []int, gw, gb []float32, gx Sink, add bool) {
	const op = "Convolution.BackwardStrips"
	n, g := tensor.LastCut(op, cuts), gy.inner()
	if gw != nil {
		c.checkWeights(op, n, x, gy.Maps, gw, gb)
	}
	if gx.V != nil {
		c.checkData(op, n, gy.Maps, gx.Maps)
	}
	if !g.Stored() && (!c.Strips() || overlap(gy.V, gx.V)) {
		g = strips.Input{Maps: g.Store.Store(p.inner())}
	}
	c.algorithm.Backward(p.inner(), n, x.inner(), g, cuts, gw, gb, gx.inner(), add)
}

// overlap reports whether two slices share memory.
func overlap(a, b []float32) bool {
	first, second := uintptr(unsafe.Pointer(unsafe.SliceData(a))), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return first < second+uintptr(4*len(b)) && second < first+uintptr(4*len(a))
}

// Compact prepares c for calls of Forward with few examples and weights that do not change. It may
// then keep smaller weights, or ones that suit inputs with many zeros. The results do not change.
// Call it before Pack.
//
// Deprecated: only package nn needs it.
func (c *Convolution) Compact() { c.algorithm.Compact() }

// Fix prepares l for calls of Forward with few examples and weights that do not change. Pack then
// packs even weights that exceed the cache, so that the kernel vectorises over outputs: a single
// example cannot fill a vector. The results do not change. Call it before Pack or Share.
//
// Deprecated: only package nn needs it.
func (l *FullyConnected) Fix() { l.plan.Fix() }

// Output is Forward without a sum, but it does not store y. The source is valid while x and the
// constants are, until the next Output.
//
// Deprecated: only package nn needs it.
func (w *Channelwise) Output(pixels int, c FusedActivation, x Maps) Source {
	return sourceOf(w.plan.Output(pixels, c.inner(), x.inner()))
}

// Output is Forward without a sum, but it does not store y. The source is valid while x is, until a
// call with other factors.
//
// Deprecated: only package nn needs it.
func (g *Gate) Output(factors []float32, a FusedActivation, x Maps) Source {
	return sourceOf(g.plan.Output(factors, a.inner(), x.inner()))
}

// OutputGradient returns gy as the sink of the operation after the gate. The next call must be a
// BackwardFactors with the same arguments and without a sum. That call does only the work that
// the sink has not done.
//
// Deprecated: only package nn needs it.
func (g *Gate) OutputGradient(factors []float32, a FusedActivation, x, gy Maps) Sink {
	return sinkOf(g.plan.OutputGradient(factors, a.inner(), x.inner(), gy.inner()))
}

// Input returns x as the sink of the convolution before the normalisation. The next call must be
// a Forward or Output with the same cuts and x. That call sums only the values that the sink has
// not summed.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) Input(cuts []int, x Maps) Sink { return sinkOf(n.plan.Input(cuts, x.inner())) }

// Output is Forward without a sum, but it does not store y. The source is valid while x is, until
// the next Input, Forward or Output.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) Output(p *Pool, cuts []int, scale, shift []float32, c FusedActivation, x Maps) Source {
	return sourceOf(n.plan.Output(p.inner(), cuts, scale, shift, c.inner(), x.inner()))
}

// OutputGradient follows a Forward without a sum or an Output, with the same c and x. It returns
// gy as the sink of the operation after the normalisation. The next call must be a Backward or
// InputGradient with the same arguments. That call does only the work that the sink has not
// done.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) OutputGradient(c FusedActivation, x, gy Maps) Sink {
	return sinkOf(n.plan.OutputGradient(c.inner(), x.inner(), gy.inner()))
}

// InputGradient is Backward without add, but it does not store the gradient of x. The source is
// valid while x and gy are. A convolution that is better served by stored maps stores it in gx.
//
// Deprecated: only package nn needs it.
func (n *Normalisation) InputGradient(p *Pool, c FusedActivation, x, z, gy, gx Maps) Source {
	return sourceOf(n.plan.InputGradient(p.inner(), c.inner(), x.inner(), z.inner(), gy.inner(), gx.inner()))
}

// MeasureChannels does the summing pass of several batch normalisations for channels
// [first, end) of x. Each of the plans will normalise some first channels of x, at least end of
// them, as the layers of a dense block do. Call it for successive channels from 0 on, with the
// same cuts. Once a plan has all its channels, its next Forward does not measure.
//
// Deprecated: only package nn needs it.
func MeasureChannels(p *Pool, plans []*Normalisation, cuts []int, x Maps, first, end int) {
	norm.MeasureChannels(p.inner(), plans, func(n *Normalisation) *norm.Normalisation { return n.plan }, cuts, x.inner(), first, end)
}

// A PooledConvolution is the plan of a convolution and the max pooling after it, as in the stem of
// a ResNet. It computes a few rows of the convolution at a time, and pools them while they are in
// the cache. It is bit-identical to Convolution.Forward and MaxPoolForward, and serves one caller
// at a time.
//
// Deprecated: only package nn needs it.
type PooledConvolution struct {
	conv *Convolution
	s    Pool2D
	plan *direct.PooledConvolution
}

// NewPooledConvolution plans the pooling s of c's output, with the weights that c has at each call.
// It returns nil if that gains nothing, because the output stays in the cache anyway, or if c's
// algorithm cannot compute single rows.
//
// Deprecated: only package nn needs it.
func NewPooledConvolution(c *Convolution, s Pool2D) *PooledConvolution {
	must(s.Check())
	if s.C != c.s.O || s.H != c.s.OutH() || s.W != c.s.OutW() {
		panic(fmt.Sprintf("kernels: NewPooledConvolution: %+v does not pool the output of %+v", s, c.s))
	}
	if d, ok := c.algorithm.(*direct.Plan); ok && d.PoolingPays(s.inner()) {
		return &PooledConvolution{c, s, direct.NewPooledConvolution(d, s.inner())}
	}
	return nil
}

// Forward computes the pooled maps y of n examples. The other arguments are those of
// Convolution.Forward.
func (q *PooledConvolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	q.ForwardArg(p, n, x, b, relu, y, nil)
}

// ForwardArg is Forward that also writes the arg of MaxPoolForward, unless that is nil.
func (q *PooledConvolution) ForwardArg(p *Pool, n int, x Maps, b []float32, relu bool, y Maps, arg []uint8) {
	const op = "PooledConvolution.Forward"
	q.check(op, n, x, y, arg)
	q.plan.Forward(p.inner(), n, x.inner(), q.conv.plain(op, p, b, relu), y.inner(), arg)
}

// Trains reports whether the plan has BackwardWeights.
func (q *PooledConvolution) Trains() bool { return q.plan.Trains() }

// BackwardWeights is MaxPoolBackward and Convolution.BackwardWeights, without storing the gradient between them.
func (q *PooledConvolution) BackwardWeights(p *Pool, x, gy Maps, arg []uint8, cuts []int, gw, gb []float32) {
	const op = "PooledConvolution.BackwardWeights"
	q.check(op, tensor.LastCut(op, cuts), x, gy, arg)
	q.conv.checkGradients(op, gw, gb)
	q.plan.BackwardWeights(p.inner(), x.inner(), gy.inner(), arg, cuts, gw, gb)
}

func (q *PooledConvolution) check(op string, n int, x, y Maps, arg []uint8) {
	q.conv.checkInput(op, n, Source{Maps: x})
	y.check(op, "y", n*q.s.OutH()*q.s.OutW(), q.s.C)
	if arg != nil {
		tensor.Length(op, "arg", len(arg), n*q.s.ArgBytes())
	}
}

// A Stage is one convolution of an InvertedResidual, with the activation that follows it.
//
// Deprecated: only package nn needs it.
type Stage struct {
	Conv
	Activation FusedActivation
}

// An InvertedResidual is the plan of a block as in Sandler et al., "MobileNetV2: inverted
// residuals and linear bottlenecks", 2018, for the forward pass with fixed weights. Its stages are
//
//   - an expansion, which may be missing: a convolution without groups, usually of 1×1,
//   - a depthwise convolution of 3×3 or 5×5, with a stride of 1 or 2 and the padding that keeps
//     the size, which may be TensorFlow's uneven one,
//   - a projection of 1×1, to which a shortcut may be added before its activation. It may be
//     missing behind an expansion, as before squeeze-and-excitation.
//
// It computes strips of rows, so that the expanded maps stay in the cache. Each stage is
// bit-identical to a direct Convolution, followed by a Channelwise of scale 1 if it has a sum or
// an activation other than ReLU. After Pack, callers with different pools may share the plan.
//
// Deprecated: only package nn needs it.
type InvertedResidual struct{ plan *direct.InvertedResidual }

// NewInvertedResidual plans two or three stages, or returns nil if they do not form such a block.
// sums says that there is a shortcut.
//
// Deprecated: only package nn needs it.
func NewInvertedResidual(stages []Stage, sums bool) *InvertedResidual {
	return newInvertedResidual(stages, sums, false)
}

// NewMixedInvertedResidual is NewInvertedResidual with the bits of NewMixedConvolution.
//
// Deprecated: only package nn needs it.
func NewMixedInvertedResidual(stages []Stage, sums bool) *InvertedResidual {
	return newInvertedResidual(stages, sums, true)
}

func newInvertedResidual(stages []Stage, sums, mixed bool) *InvertedResidual {
	var inner []direct.Stage
	for _, s := range stages {
		must(s.Check())
		if s.Dilated() {
			return nil
		}
		inner = append(inner, direct.Stage{Conv: s.inner(), Activation: s.Activation.inner(), Mixed: mixed})
	}
	if plan := direct.NewInvertedResidual(inner, sums); plan != nil {
		return &InvertedResidual{plan}
	}
	return nil
}

// Pack copies the weights [O][C / Groups][KH][KW] and the bias [O] of a stage into the plan. Call
// it once for each stage.
func (r *InvertedResidual) Pack(p *Pool, stage int, w, b []float32) {
	r.plan.Pack(p.inner(), stage, w, b)
}

// Forward computes y from x for n examples. z is the shortcut, if the block has one. All maps may be
// windows, and y must not overlap the others.
func (r *InvertedResidual) Forward(p *Pool, n int, x, z, y Maps) {
	r.plan.Forward(p.inner(), n, x.inner(), z.inner(), y.inner())
}

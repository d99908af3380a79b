package kernels

import (
	"fmt"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/interleaved"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/winograd"
)

// A Convolution is the plan of one convolution layer. It holds the algorithm, which is chosen
// once from the geometry of one example, the packed weights, and working memory that grows to
// the largest batch seen. It serves one caller at a time. Until it computes, a plan takes little
// time and memory, however large the layer: jobs are checked by planning their networks.
//
// All algorithms read and write maps in NHWC order and weights in PyTorch's order
// [O][C / Groups][KH][KW]. x has a pitch of C unless the kernel is 1×1. y, gy and gx may be
// windows of wider maps. The package of each algorithm says how it rounds sums.
type Convolution struct {
	s         Conv
	mixed     bool
	algorithm algorithm
	activator *norm.Activator // from ForwardFused's first need on
}

// An algorithm computes the three directions of a convolution. Its caller has checked all lengths.
type algorithm interface {
	Name() string
	Bytes(cuts []int) int
	Multiplications() (forward, backwardData, backwardWeights int)
	Integers() (forward, backwardData, backwardWeights bool)
	// Strips reports whether the algorithm takes inputs that are not stored, and reports to sinks.
	// One that does reports all outputs of forward.
	Strips() bool
	// Fuses reports whether forward can have the shortcut and the high of e.
	Fuses(e tensor.Epilogue) bool

	Compact()
	Pack(p *threads.Pool, w []float32, backward bool)
	Share(from any) // an algorithm of the same type and shape

	Forward(p *threads.Pool, n int, x strips.Input, e tensor.Epilogue, y strips.Sink)
	// Backward is backward-weights, unless gw is nil, and backward-data, unless gx is empty. It is one
	// call so that both can use a strip of gy that is loaded once. With strips, gx overlaps no input.
	Backward(p *threads.Pool, n int, x, gy strips.Input, cuts []int, gw, gb []float32, gx strips.Sink, add bool)
}

// NewConvolution plans the convolution s, and panics if s.Check returns an error. direct rules
// out the algorithms that transform their operands.
func NewConvolution(s Conv, direct bool) *Convolution { return newConvolution(s, direct, false) }

// NewMixedConvolution is NewConvolution in mixed precision. Each direction rounds its operands to
// 16-bit integers if the geometry of one example has enough channels for that to pay. All arguments and
// results stay in float32. Their relative error is about 0.03 %, or 0.1 % with Winograd's algorithm.
func NewMixedConvolution(s Conv, direct bool) *Convolution { return newConvolution(s, direct, true) }

func newConvolution(s Conv, onlyDirect, mixed bool) *Convolution {
	must(s.Check())
	if s.Dilated() {
		return &Convolution{s: s, mixed: mixed, algorithm: newDilated(s, onlyDirect, mixed)}
	}
	return &Convolution{s: s, mixed: mixed, algorithm: chooseAlgorithm(s.inner(), onlyDirect, mixed)}
}

// chooseAlgorithm looks only at the geometry of one example, because all machines must make
// the same choice, for every batch size.
func chooseAlgorithm(s tensor.Conv, onlyDirect, mixed bool) algorithm {
	switch {
	case s.Depthwise():
		return depthwise.New(s)
	case s.GroupCount() > 1 && interleaved.GroupsPay(s) && directInFloat32(chooseAlgorithm(s.Group(), onlyDirect, mixed)):
		return interleaved.NewGroups(s)
	case s.GroupCount() > 1:
		return newGroups(s, func(s tensor.Conv) algorithm { return chooseAlgorithm(s, onlyDirect, mixed) })
	case !onlyDirect && winograd.Pays(s):
		return winograd.New(s, mixed)
	}
	return direct.New(s, mixed)
}

// directInFloat32 reports whether an algorithm for one group has the bits of package interleaved.
func directInFloat32(a algorithm) bool {
	d, ok := a.(*direct.Plan)
	return ok && !d.Rounds()
}

// Algorithm returns the algorithm's name for display.
func (c *Convolution) Algorithm() string {
	if forward, data, weights := c.Integers(); forward || data || weights {
		return c.algorithm.Name() + " int16"
	}
	return c.algorithm.Name()
}

// Integers reports which directions multiply 16-bit integers.
func (c *Convolution) Integers() (forward, backwardData, backwardWeights bool) {
	return c.algorithm.Integers()
}

// Direct reports whether the plan uses direct convolution, and runs neither group by group nor in phases.
func (c *Convolution) Direct() bool { return c.algorithm.Strips() }

// Multiplications returns how many multiply-adds the plan's algorithm needs for one example in
// each direction. Those of transforms do not count, and those with zeros do.
func (c *Convolution) Multiplications() (forward, backwardData, backwardWeights int) {
	return c.algorithm.Multiplications()
}

// Bytes returns how many bytes of memory the plan holds for micro-batches with the boundaries
// cuts.
func (c *Convolution) Bytes(cuts []int) int {
	tensor.LastCut("Convolution.Bytes", cuts)
	return c.algorithm.Bytes(cuts)
}

// Pack copies the weights [O][C / Groups][KH][KW] into the plan for Forward and, if backward is
// set, for BackwardData.
func (c *Convolution) Pack(p *Pool, w []float32, backward bool) {
	tensor.Length("Convolution.Pack", "w", len(w), c.s.Weights())
	c.algorithm.Pack(p.inner(), w, backward)
}

// Share takes the place of Pack: c reads the packed weights of another plan of the same convolution.
// Both may then compute at the same time. Do not pack c, and call Share again after each Pack of from.
func (c *Convolution) Share(from *Convolution) {
	if c.s != from.s || c.mixed != from.mixed {
		panic(fmt.Sprintf("kernels: Convolution.Share: %+v cannot use the weights of %+v", c.s, from.s))
	}
	c.algorithm.Share(from.algorithm)
}

// Forward computes, for each of n examples,
//
//	y[oh][ow][o] = b[o] + Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW][c] · w[o][c][kh][kw]
//
// with the weights of the last Pack. x is zero outside of the image. With relu, y is max(0,
// y). b is [O], or nil for no bias. Each group is a convolution of its own: in all three
// directions, o and c count within the group.
func (c *Convolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	const op = "Convolution.Forward"
	c.forward(op, p, n, Source{Maps: x}, c.plain(op, p, b, relu), strips.Sink{Maps: y.inner()})
}

// Fuses reports whether ForwardFused can apply an activation.
func (c *Convolution) Fuses(a FusedActivation) bool {
	low, high, clamps := a.inner().Clamp()
	return c.algorithm.Strips() || clamps && c.algorithm.Fuses(tensor.Epilogue{Low: low, High: high})
}

// ForwardFused computes y = activation(Forward + z) while the sums are in the cache. The result
// is bit-identical to Forward without relu, followed by a Channelwise of scale 1. z is empty if
// there is no sum, and must not overlap y. It panics unless the plan Fuses the activation.
func (c *Convolution) ForwardFused(p *Pool, n int, x Maps, b []float32, a FusedActivation, z, y Maps) {
	const op = "Convolution.ForwardFused"
	if z.V != nil {
		z.check(op, "z", n*c.s.OutH()*c.s.OutW(), c.s.O)
	}
	if !c.Fuses(a) {
		panic(fmt.Sprintf("kernels: %s: the algorithm %s cannot apply %+v", op, c.Algorithm(), a))
	}
	low, high, clamps := a.inner().Clamp()
	if e := (tensor.Epilogue{Shortcut: z.inner(), Low: low, High: high}); clamps && c.algorithm.Fuses(e) {
		e.Bias = padBias(op, p, c.s.O, b, true)
		c.forward(op, p, n, Source{Maps: x}, e, strips.Sink{Maps: y.inner()})
		return
	}
	if c.activator == nil {
		c.activator = norm.NewActivator(c.s.O)
	}
	defer c.activator.Forget()
	c.forward(op, p, n, Source{Maps: x}, c.plain(op, p, b, false), c.activator.Sink(a.inner(), z.inner(), y.inner()))
}

// forward is all forward passes. They differ in their epilogue, and in what x and y do with strips.
func (c *Convolution) forward(op string, p *Pool, n int, x Source, e tensor.Epilogue, y strips.Sink) {
	c.checkInput(op, n, x)
	y.Check(op, "y", n*c.s.OutH()*c.s.OutW(), c.s.O)
	c.algorithm.Forward(p.inner(), n, x.inner(), e, y)
}

// plain returns the epilogue of Forward.
func (c *Convolution) plain(op string, p *Pool, b []float32, relu bool) tensor.Epilogue {
	return tensor.Epilogue{Bias: padBias(op, p, c.s.O, b, false), Low: tensor.LowOf(relu)}
}

// biases is the memory for the padded bias of a call.
var biases = threads.NewLocal[[]float32]()

func padBias(op string, p *Pool, outputs int, b []float32, positive bool) []float32 {
	if b != nil {
		tensor.Length(op, "b", len(b), outputs)
	}
	return tensor.PadBias(biases.Of(p.inner().Caller()), outputs, b, positive)
}

// BackwardData computes, for each of n examples, the gradient of the input from gy, the
// gradient of the output before the activation:
//
//	gx[ih][iw][c] = Σ gy[oh][ow][o] · w[o][c][kh][kw]
//
// The sum is over the o, kh and kw for which oh·StrideH = ih+PadH−kh and ow·StrideW =
// iw+PadW−kw have integer solutions. gy is zero outside of the output. With add, the sum is
// added to gx.
func (c *Convolution) BackwardData(p *Pool, n int, gy, gx Maps, add bool) {
	c.checkData("Convolution.BackwardData", n, gy, gx)
	c.algorithm.Backward(p.inner(), n, strips.Input{}, strips.Input{Maps: gy.inner()}, nil, nil, nil, strips.Sink{Maps: gx.inner()}, add)
}

func (c *Convolution) checkData(op string, n int, gy, gx Maps) {
	gy.check(op, "gy", n*c.s.OutH()*c.s.OutW(), c.s.O)
	gx.check(op, "gx", n*c.s.H*c.s.W, c.s.C)
}

// BackwardWeights computes the gradients of the weights and the bias, summed over all
// examples. Micro-batch m has the examples from cuts[m] to cuts[m+1]. For each micro-batch,
// the sums are
//
//	gw[o][c][kh][kw] = Σ gy[oh][ow][o] · x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW][c]
//	gb[o]            = Σ gy[oh][ow][o]
//
// Then the micro-batches are added as tree.Sum does, without those that are empty (cuts[m] ==
// cuts[m+1]). len(cuts) is one more than a power of two, and there is at least one example. gb
// is nil if there is no bias.
func (c *Convolution) BackwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	const op = "Convolution.BackwardWeights"
	n := tensor.LastCut(op, cuts)
	c.checkWeights(op, n, Source{Maps: x}, gy, gw, gb)
	c.algorithm.Backward(p.inner(), n, strips.Input{Maps: x.inner()}, strips.Input{Maps: gy.inner()}, cuts, gw, gb, strips.Sink{}, false)
}

func (c *Convolution) checkWeights(op string, n int, x Source, gy Maps, gw, gb []float32) {
	c.checkInput(op, n, x)
	gy.check(op, "gy", n*c.s.OutH()*c.s.OutW(), c.s.O)
	c.checkGradients(op, gw, gb)
}

func (c *Convolution) checkGradients(op string, gw, gb []float32) {
	tensor.Length(op, "gw", len(gw), c.s.Weights())
	if gb != nil {
		tensor.Length(op, "gb", len(gb), c.s.O)
	}
}

func (c *Convolution) checkInput(op string, n int, x Source) {
	x.check(op, "x", n*c.s.H*c.s.W, c.s.C)
	if !x.Stored() && !c.algorithm.Strips() {
		panic("kernels: " + op + ": the algorithm " + c.Algorithm() + " needs an x that is stored")
	}
	if c.s.KH*c.s.KW > 1 && x.Stored() && x.Pitch != c.s.C {
		panic(fmt.Sprintf("kernels: %s: x has a pitch of %d, want only its %d channels under a kernel of %d×%d",
			op, x.Pitch, c.s.C, c.s.KH, c.s.KW))
	}
}

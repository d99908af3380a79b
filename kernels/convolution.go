package kernels

import "fmt"

// A Convolution is the plan of one convolution layer. It holds the algorithm, which is chosen
// once from the geometry of one example, the packed weights, and working memory that grows to
// the largest batch seen. It serves one caller at a time. Until it computes, a plan takes little
// time and memory, however large the layer: jobs are checked by planning their networks.
//
// All algorithms read and write maps in NHWC order and weights in PyTorch's order
// [O][C / Groups][KH][KW]. x has a pitch of C unless the kernel is 1×1. y, gy and gx may be
// windows of wider maps. The comment of each algorithm's type says how it rounds sums.
type Convolution struct {
	s Conv
	algorithm
	activator *activator // from ForwardFused's first need on
}

// An algorithm computes the three directions of a convolution. Its caller has checked all
// lengths.
type algorithm interface {
	name() string
	pack(p *Pool, w []float32, backward bool)
	forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps)
	backwardData(p *Pool, n int, gy, gx Maps, add bool)
	backwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32)
	bytes(cuts []int) int
}

// NewConvolution plans the convolution s, and panics if s.Check returns an error. direct rules
// out the algorithms that transform their operands.
func NewConvolution(s Conv, direct bool) *Convolution {
	must(s.Check())
	if s.depthwise() {
		return &Convolution{s: s, algorithm: newDepthwise(s)}
	}
	choose := func(s Conv) algorithm { return chooseAlgorithm(s, direct) }
	return &Convolution{s: s, algorithm: newGroups(s, choose)}
}

// chooseAlgorithm looks only at the geometry of one example, because all machines must make
// the same choice, for every batch size.
func chooseAlgorithm(s Conv, direct bool) algorithm {
	if !direct && winogradPays(s) {
		return newWinograd(s)
	}
	return newDirect(s)
}

// Algorithm returns the algorithm's name for display.
func (c *Convolution) Algorithm() string { return c.name() }

// Direct reports whether the plan uses direct convolution, and does not run group by group.
func (c *Convolution) Direct() bool {
	_, ok := c.algorithm.(*direct)
	return ok || c.s.depthwise()
}

// Bytes returns how many bytes of memory the plan holds for micro-batches with the boundaries
// cuts.
func (c *Convolution) Bytes(cuts []int) int {
	lastCut("Convolution.Bytes", cuts)
	return c.bytes(cuts)
}

// Pack copies the weights [O][C / Groups][KH][KW] into the plan for Forward and, if backward is
// set, for BackwardData.
func (c *Convolution) Pack(p *Pool, w []float32, backward bool) {
	length("Convolution.Pack", "w", len(w), c.s.Weights())
	c.pack(p, w, backward)
}

// Forward computes, for each of n examples,
//
//	y[oh][ow][o] = b[o] + Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW][c] · w[o][c][kh][kw]
//
// with the weights of the last Pack. x is zero outside of the image. With relu, y is max(0,
// y). b is [O], or nil for no bias. Each group is a convolution of its own: in all three
// directions, o and c count within the group.
func (c *Convolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	c.checkForward("Convolution.Forward", n, Source{Maps: x}, b, y)
	c.forward(p, n, x, b, relu, y)
}

// Fuses reports whether ForwardFused can apply an activation.
func (c *Convolution) Fuses(a FusedActivation) bool {
	_, high, clamps := a.clamp()
	switch c.algorithm.(type) {
	case *direct, *depthwise:
		return true
	case *winograd:
		return clamps && high == 0 && c.s.O%16 == 0
	}
	return false
}

// ForwardFused computes y = activation(Forward + z) while the sums are in the cache. The result
// is bit-identical to Forward without relu, followed by a Channelwise of scale 1. z is empty if
// there is no sum, and must not overlap y. It panics unless the plan Fuses the activation.
func (c *Convolution) ForwardFused(p *Pool, n int, x Maps, b []float32, a FusedActivation, z, y Maps) {
	const op = "Convolution.ForwardFused"
	c.checkForward(op, n, Source{Maps: x}, b, y)
	if z.V != nil {
		z.check(op, "z", n*c.s.OutH()*c.s.OutW(), c.s.O)
	}
	if !c.Fuses(a) {
		panic(fmt.Sprintf("kernels: %s: the algorithm %s cannot apply %+v", op, c.name(), a))
	}
	low, high, clamps := a.clamp()
	if !clamps || c.s.depthwise() && z.V != nil {
		if c.activator == nil {
			c.activator = newActivator(c.s.O)
		}
		defer c.activator.forget()
		c.ForwardStrips(p, n, Source{Maps: x}, b, false, c.activator.sink(a, z, y))
		c.activator.finish(p, n*c.s.OutH()*c.s.OutW())
		return
	}
	switch with := c.algorithm.(type) {
	case *direct:
		with.forth.run(p, n, correlationCall{in: Source{Maps: x}, out: Sink{Maps: y}, shortcut: z, bias: with.forth.widen(b, true), low: low, high: high})
	case *depthwise:
		with.forwardTo(p, n, Source{Maps: x}, ending{bias: widen(&with.bias, round16(c.s.O), b, true), low: low, high: high}, Sink{Maps: y})
	case *winograd:
		with.fused(p, n, x, b, low, z, y)
	}
}

func (c *Convolution) checkForward(op string, n int, x Source, b []float32, y Maps) {
	c.checkInput(op, n, x)
	y.check(op, "y", n*c.s.OutH()*c.s.OutW(), c.s.O)
	if b != nil {
		length(op, "b", len(b), c.s.O)
	}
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
	c.backwardData(p, n, gy, gx, add)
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
	c.checkWeights(op, lastCut(op, cuts), Source{Maps: x}, gy, gw, gb)
	c.backwardWeights(p, x, gy, cuts, gw, gb)
}

func (c *Convolution) checkWeights(op string, n int, x Source, gy Maps, gw, gb []float32) {
	c.checkInput(op, n, x)
	gy.check(op, "gy", n*c.s.OutH()*c.s.OutW(), c.s.O)
	length(op, "gw", len(gw), c.s.Weights())
	if gb != nil {
		length(op, "gb", len(gb), c.s.O)
	}
}

func (c *Convolution) checkInput(op string, n int, x Source) {
	x.check(op, "x", n*c.s.H*c.s.W, c.s.C)
	if c.s.KH*c.s.KW > 1 && x.Stored() && x.Pitch != c.s.C {
		panic(fmt.Sprintf("kernels: %s: x has a pitch of %d, want only its %d channels under a kernel of %d×%d",
			op, x.Pitch, c.s.C, c.s.KH, c.s.KW))
	}
}

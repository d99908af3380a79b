package gpu

import "convoy/kernels"

// A Convolution computes a convolution layer like a kernels.Convolution in float32. It holds the packed weights.
type Convolution struct {
	shape kernels.Conv
	// groups holds the algorithm of each group of channels, whose shape is groupShape. A depthwise convolution
	// counts as one group.
	groups     []convAlgorithm
	groupShape kernels.Conv
	biasSum    batchSum
}

// A convAlgorithm implements the passes of a convolution, as Convolution documents them.
type convAlgorithm interface {
	pack(s *Stream, w []float32, backward bool)
	forward(s *Stream, n int, x Maps, e epilogue, y Maps)
	backwardData(s *Stream, n int, gy, gx Maps, add bool)
	backwardWeights(s *Stream, x, gy Maps, cuts []int, gw []float32)
}

// NewConvolution plans the convolution s with the algorithm of the CPU's plan for it, which must not use mixed
// precision. It returns nil if s is dilated.
func NewConvolution(s kernels.Conv, cpuPlan *kernels.Convolution) *Convolution {
	if s.Dilated() {
		return nil
	}
	c, shape := &Convolution{shape: s, groupShape: s}, internalShape(s)
	if shape.IsDepthwise() {
		c.groups = []convAlgorithm{newDepthwise(s)}
		return c
	}
	group := shape.SingleGroupShape()
	c.groupShape.C, c.groupShape.O, c.groupShape.Groups = group.C, group.O, group.Groups
	for range shape.GroupCount() {
		if cpuPlan.Winograd() {
			c.groups = append(c.groups, newWinograd(c.groupShape))
		} else {
			c.groups = append(c.groups, newDirect(c.groupShape))
		}
	}
	return c
}

// groupPart returns the part of a tensor of weights or biases that belongs to a group. It is nil if v is nil.
func (c *Convolution) groupPart(v []float32, group int) []float32 {
	size := len(v) / len(c.groups)
	return v[group*size:][:size]
}

// Pack prepares the weights w for Forward and, if backward is set, for BackwardData. Unless scale is nil, it
// multiplies the weights of each output channel by that channel's scale first.
func (c *Convolution) Pack(s *Stream, w, scale []float32, backward bool) {
	if scale != nil {
		scaled := scratch[float32](s, 0, len(w))
		s.forEach("direct.scaleRows", len(w), newDivisor(len(w)/len(scale)), w, scale, scaled)
		w = scaled
	}
	for i, group := range c.groups {
		group.pack(s, c.groupPart(w, i), backward)
	}
}

// Forward computes y for n examples, as kernels.Convolution.Forward does.
func (c *Convolution) Forward(s *Stream, n int, x Maps, b []float32, relu bool, y Maps) {
	for i, group := range c.groups {
		group.forward(s, n, x.Window(i*c.groupShape.C), epilogue{bias: c.groupPart(b, i), appliesReLU: relu}, y.Window(i*c.groupShape.O))
	}
}

// BackwardData computes gx for n examples, as kernels.Convolution.BackwardData does.
func (c *Convolution) BackwardData(s *Stream, n int, gy, gx Maps, add bool) {
	for i, group := range c.groups {
		group.backwardData(s, n, gy.Window(i*c.groupShape.O), gx.Window(i*c.groupShape.C), add)
	}
}

// BackwardWeights computes gw, and gb unless that is nil, as kernels.Convolution.BackwardWeights does.
func (c *Convolution) BackwardWeights(s *Stream, x, gy Maps, cuts []int, gw, gb []float32) {
	for i, group := range c.groups {
		group.backwardWeights(s, x.Window(i*c.groupShape.C), gy.Window(i*c.groupShape.O), cuts, c.groupPart(gw, i))
	}
	if gb != nil {
		c.biasSum.updateForPixels(s, cuts, c.shape)
		c.biasSum.biasGradient(s, gy, gb)
	}
}

package lab

import (
	"slices"

	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// A call computes one direction of a layer.
type call struct {
	run        func() // nil if the layer has no such direction
	operations int    // of its algorithm
	integers   bool   // it multiplies 16-bit integers
	traffic           // each operand once; weights count as they are before packing
}

// calls returns the directions of a layer, with random operands.
func (l Layer) calls(pool *kernels.Pool, o KernelOptions) [directions]call {
	switch {
	case l.Conv != nil:
		return convolutionCalls(pool, o.convolution(*l.Conv), l)
	case l.Linear != nil:
		return fullyConnectedCalls(pool, l)
	}
	return laneCalls(pool, l)
}

func (o KernelOptions) convolution(s kernels.Conv) *kernels.Convolution {
	if o.Mixed {
		return kernels.NewMixedConvolution(s, o.Direct)
	}
	return kernels.NewConvolution(s, o.Direct)
}

func convolutionCalls(pool *kernels.Pool, c *kernels.Convolution, l Layer) [directions]call {
	s, n := *l.Conv, l.Batch
	x := kernels.Maps{V: activations(n * s.In()), Pitch: s.C}
	gy := kernels.Maps{V: noise(n * s.Out()), Pitch: s.O}
	gx := kernels.Maps{V: kernels.Floats(n * s.In()), Pitch: s.C}
	y := kernels.Maps{V: kernels.Floats(n * s.Out()), Pitch: s.O}
	w, b := noise(s.Weights()), noise(s.O)
	gw, gb := kernels.Floats(s.Weights()), kernels.Floats(s.O)
	if s.NoBias {
		b, gb = nil, nil
	}
	cuts := tree.Cuts(n, l.microBatches())
	// A stride that exceeds the kernel skips pixels.
	used := x.V[:n*s.C*min(s.H, s.OutH()*s.KH)*min(s.W, s.OutW()*s.KW)]
	forth, back, weights := c.Multiplications()
	integerForth, integerBack, integerWeights := c.Integers()
	return [directions]call{
		pack:            {run: func() { c.Pack(pool, w, true) }},
		forward:         {func() { c.Forward(pool, n, x, b, false, y) }, 2 * n * forth, integerForth, reading(used, w, b).writing(y.V)},
		backwardData:    {func() { c.BackwardData(pool, n, gy, gx, false) }, 2 * n * back, integerBack, reading(gy.V, w).writing(gx.V)},
		backwardWeights: {func() { c.BackwardWeights(pool, x, gy, cuts, gw, gb) }, 2 * n * weights, integerWeights, reading(used, gy.V).writing(gw, gb)},
	}
}

func fullyConnectedCalls(pool *kernels.Pool, l Layer) [directions]call {
	s, n := *l.Linear, l.Batch
	c := kernels.NewFullyConnected(s)
	x, gy := activations(n*s.I), noise(n*s.O)
	gx, y := kernels.Floats(n*s.I), kernels.Floats(n*s.O)
	w, b := noise(s.Weights()), noise(s.O)
	gw, gb := kernels.Floats(s.Weights()), kernels.Floats(s.O)
	cuts := tree.Cuts(n, l.microBatches())
	return [directions]call{
		pack:            {run: func() { c.Pack(pool, w) }},
		forward:         {func() { c.Forward(pool, n, x, w, b, false, y) }, l.flops(forward), false, reading(x, w, b).writing(y)},
		backwardData:    {func() { c.BackwardData(pool, n, gy, w, gx) }, l.flops(backwardData), false, reading(gy, w).writing(gx)},
		backwardWeights: {func() { c.BackwardWeights(pool, x, gy, cuts, gw, gb) }, l.flops(backwardWeights), false, reading(x, gy).writing(gw, gb)},
	}
}

func laneCalls(pool *kernels.Pool, l Layer) [directions]call {
	plan, n := kernels.NewLanes(l.Stages), l.Batch
	o, h, w := l.Stages[len(l.Stages)-1].Out()
	x, gy, y := noise(n*l.Stages[0].Conv.In()), noise(n*o*h*w), kernels.Floats(n*o*h*w)
	var weights, biases, gw, gb [][]float32
	for _, s := range l.Stages {
		weights, biases = append(weights, noise(s.Conv.Weights())), append(biases, noise(s.Conv.O))
		gw, gb = append(gw, kernels.Floats(s.Conv.Weights())), append(gb, kernels.Floats(s.Conv.O))
	}
	cuts := tree.Cuts(n, l.microBatches())
	forth := reading(slices.Concat([][]float32{x}, weights, biases)...).writing(y)
	back := reading(slices.Concat([][]float32{x, gy}, weights[1:])...).writing(slices.Concat(gw, gb)...)
	return [directions]call{
		pack:            {run: func() { plan.Pack(weights, true) }},
		forward:         {func() { plan.Forward(pool, cuts, x, biases, y) }, l.flops(forward), false, forth},
		backwardWeights: {func() { plan.Backward(pool, gy, gw, gb) }, l.flops(backwardWeights), false, back},
	}
}

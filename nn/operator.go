package nn

import "convoy/kernels"

// An operator computes a layer for one shape of input. Its input and output are feature maps in
// NHWC order, dense unless traits says otherwise. A flat vector is one pixel.
//
// A layer binds to a plain operator, which computes that layer and knows no neighbour. Only
// rewrites (plan.go) make an operator do more or less. They replace it, or set one of its options,
// such as a convolution's ReLU or an epilogue. forward always leaves its result in y, with two
// exceptions: plan_strips.go and plan_pool_stem.go leave it to the next operator instead.
//
// What only some operators can do is in traits, or in one of the optional interfaces of this file.
// An interface that only one rewrite asks for is in that rewrite's file.
type operator interface {
	out() Shape
	traits() traits
	// forward computes y for r.n examples. x and y stay unchanged until backward is
	// done, unless the next operator overwrites y (traits.needs).
	forward(r *run, x, y kernels.Maps)
	// backward writes the gradients of its parameters into windows of r.grad, and the
	// gradient of its input to gx. With add it adds the latter to gx. gx has no values
	// if the gradient is not needed. backward may overwrite gy.
	backward(r *run, x, y, gy, gx kernels.Maps, add bool)
}

// traits are what an operator can do, and what it needs.
type traits struct {
	windows      bool // y and gy may be a window of channels of other maps
	adds         bool // backward supports add
	inPlace      bool // y may be x, and gx may be gy
	overGradient bool // gx may be gy, if gy is not a window
	keepsSigns   bool // in place, a positive x stays positive unless no gradient passes there
	view         bool // y uses x's memory and gx uses gy's: nothing is computed
	images       bool // x is images as they come, [C][H][W]
	penalties    bool // the least output is the answer, not the greatest
	needs        need // what backward reads of y
}

// A need is what backward reads of an output.
type need int

const (
	nothing need = iota
	signs        // whether a value is positive
	values
)

// A describer is an operator that adds to its layer's entry in the summary.
type describer interface{ describe(i *Info) }

// A windowed operator computes each value from a window of its input.
type windowed interface{ window() (kernel, stride Sides) }

// A holder is an operator with memory of its own, besides that of the chains inside it. memory
// returns the bytes for Memory's Packed and Activations.
type holder interface {
	memory(cuts []int) (packed, activations int)
}

// A packer is an operator that prepares its weights for the kernels once a pass, before forward.
type packer interface{ pack(r *run) }

// A sharer is a packer that can use what the same operator in another plan of the network has
// packed. The other packers have little to prepare, and do so in each plan.
type sharer interface{ share(from packer) }

// A finisher is an operator with an epilogue.
type finisher interface{ ownEpilogue() *epilogue }

// A standIn computes two operators as one in the passes that it serves, which no backward pass of
// the two follows. Both keep their links and their buffers for the other passes, so later
// rewrites must not join or part the two.
type standIn interface {
	operator
	serves(r *run) bool
}

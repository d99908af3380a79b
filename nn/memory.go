package nn

import "convoy/internal/numeric/tree"

// Memory is the memory that a Pass and its caller use for training, in bytes. It does not
// include the work space of the pool's threads (up to 50 MiB each with VGG) and the
// optimizer's slots.
type Memory struct {
	Parameters  int
	Gradient    int // the parameters' gradient, in the form that Net.Form returns
	Packed      int // weights in the kernels' order, and the kernels' buffers
	Activations int // images, outputs of layers, and what backward needs besides
	Gradients   int // the activations' gradients
}

// Total returns the sum.
func (m Memory) Total() int {
	return m.Parameters + m.Gradient + m.Packed + m.Activations + m.Gradients
}

const floatBytes = 4

// Memory returns the memory for the gradient of a number of examples. The number of
// micro-batches is a power of two.
func (n *Net) Memory(examples, microBatches int) Memory {
	cuts := tree.Cuts(examples, microBatches)
	op := n.plan(forTraining)
	m := Memory{Parameters: floatBytes * n.params, Gradient: floatBytes * n.Form(examples).Len(examples)}
	m.Packed, m.Activations = op.memory(cuts)
	images := n.in.Len()
	if op.reorders() {
		images *= 2
	}
	m.Activations += floatBytes * examples * (images + n.out.C)
	m.Gradients = floatBytes * examples * n.out.C
	sides := map[[2]int]int{} // the largest gradient, by depth and side
	op.walk(func(c *chain) {
		for side, values := range c.sides {
			key := [2]int{c.depth, side}
			sides[key] = max(sides[key], values)
		}
	})
	for _, values := range sides {
		m.Gradients += floatBytes * examples * values
	}
	return m
}

// memory is what the operators and the buffers between them hold, in the chain and in those
// inside it. The gradients are not included.
func (c *chain) memory(cuts []int) (packed, activations int) {
	c.walk(func(c *chain) {
		for i, l := range c.links {
			if c.buffers(i) {
				activations += floatBytes * cuts[len(cuts)-1] * l.out.Len()
			}
			if h, ok := l.op.(holder); ok {
				p, a := h.memory(cuts)
				packed, activations = packed+p, activations+a
			}
		}
	})
	return packed, activations
}

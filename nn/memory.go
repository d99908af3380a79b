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

const bytesPerFloat = 4

// Memory returns the memory for the gradient of a number of examples. The number of
// micro-batches is a power of two.
func (n *Net) Memory(examples, microBatches int) Memory {
	cuts := tree.Cuts(examples, microBatches)
	op := n.planOps(forTraining)
	m := Memory{Parameters: bytesPerFloat * n.numParams, Gradient: bytesPerFloat * n.Form(examples).Len(examples)}
	m.Packed, m.Activations = op.memoryBytes(cuts)
	images := n.inShape.Len()
	if op.needsNHWCConversion() {
		images *= 2
	}
	m.Activations += bytesPerFloat * examples * (images + n.outShape.C)
	m.Gradients = bytesPerFloat * examples * n.outShape.C
	sides := map[[2]int]int{} // the largest gradient, by depth and side
	op.walkChains(func(c *opChain) {
		for side, values := range c.gradBufferLens {
			key := [2]int{c.nestingDepth, side}
			sides[key] = max(sides[key], values)
		}
	})
	for _, values := range sides {
		m.Gradients += bytesPerFloat * examples * values
	}
	return m
}

// memoryBytes is what the operators and the buffers between them hold, in the chain and in those
// inside it. The gradients are not included.
func (c *opChain) memoryBytes(cuts []int) (packed, activations int) {
	c.walkChains(func(c *opChain) {
		for i, node := range c.nodes {
			if c.hasOutputBuffer(i) {
				activations += bytesPerFloat * cuts[len(cuts)-1] * node.outShape.Len()
			}
			if h, ok := node.op.(memoryReporter); ok {
				p, a := h.memoryBytes(cuts)
				packed, activations = packed+p, activations+a
			}
		}
	})
	return packed, activations
}

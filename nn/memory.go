package nn

import "convoy/internal/numeric/tree"

// Memory is the number of bytes that a Pass and its caller need for training,
// by category. It excludes the optimizer's state and the scratch memory of the
// pool's threads, which is up to 50 MiB per thread for VGG.
type Memory struct {
	Parameters int
	// Gradient is the size in bytes of the parameter gradient, in the layout
	// that Net.Form returns.
	Gradient int
	// Packed is the size in bytes of the weights packed into the kernels'
	// layout, plus the kernels' own buffers.
	Packed int
	// Activations is the size in bytes of the input images, the layers'
	// outputs, and other values saved for the backward pass.
	Activations int
	// Gradients is the size in bytes of the buffers for the gradients of the
	// activations.
	Gradients int
}

// Total returns the training memory of all categories together, in bytes.
func (m Memory) Total() int {
	return m.Parameters + m.Gradient + m.Packed + m.Activations + m.Gradients
}

const bytesPerFloat = 4

// Memory returns the memory needed to compute the gradient of a batch with the
// given numbers of examples and micro-batches. microBatches must be a power of
// two.
func (n *Net) Memory(examples, microBatches int) Memory {
	cuts := tree.Cuts(examples, microBatches)
	op := n.buildOptimisedOps(forTraining)
	m := Memory{Parameters: bytesPerFloat * n.numParams, Gradient: bytesPerFloat * n.Form(examples).Len(examples)}
	m.Packed, m.Activations = op.memoryBytes(cuts)
	images := n.inShape.Len()
	if op.needsNHWCConversion() {
		images *= 2
	}
	m.Activations += bytesPerFloat * examples * (images + n.outShape.C)
	m.Gradients = bytesPerFloat * examples * n.outShape.C
	// The map holds the floats per example that each shared gradient buffer
	// needs, keyed by nesting depth and buffer index.
	sides := map[[2]int]int{}
	op.walkChains(func(c *opChain) {
		for side, values := range c.gradBufferFloatsPerExample {
			key := [2]int{c.nestingDepth, side}
			sides[key] = max(sides[key], values)
		}
	})
	for _, values := range sides {
		m.Gradients += bytesPerFloat * examples * values
	}
	return m
}

// memoryBytes returns the bytes of packed weights and of activations that the
// chain's operators and output buffers need, nested chains included. It does
// not count gradient buffers.
func (c *opChain) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	c.walkChains(func(c *opChain) {
		for i, node := range c.nodes {
			if c.hasOutputBuffer(i) {
				activationBytes += bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * node.outShape.Len()
			}
			if h, ok := node.op.(memoryReporter); ok {
				p, a := h.memoryBytes(microBatchOffsets)
				packedBytes, activationBytes = packedBytes+p, activationBytes+a
			}
		}
	})
	return packedBytes, activationBytes
}

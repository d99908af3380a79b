package nn

import "convoy/kernels"

// fuseNormsAndGatesIntoConv is the graph rewrite that fuses normalisations and
// squeeze-and-excitation gates into adjacent convolutions in training. The
// convolution does its neighbours' work one strip of pixels at a time, while
// the strip is in the CPU cache. The rewrite fuses only nodes that the backward
// pass reaches, so the feature cache's Cut never separates a fused pair.
var fuseNormsAndGatesIntoConv = graphRewrite{
	name: "strips", modes: forTraining,
	description: "a convolution runs the passes of the normalisations and gates around it while the maps are in the cache",
	apply: func(s rewriteSite) {
		if s.nodeIndex < s.findLowestBackwardNode() {
			return
		}
		before := s.nodes[s.nodeIndex]
		if from, c, ok := matchOpPair[fusableConvPredecessor, *convOp](s); ok && c.kernelPlan.Strips() {
			c.fusedPredecessor, c.deferredInput, before.needsNoOutputBuffer = fusedPredecessor{from, before}, from.deferOutput(), true
			s.recordRewrite(2)
		}
		// Squeeze-and-excitation reads its input too often to recompute that
		// input each time. So the producer still stores its output, and only
		// the backward pass is fused.
		if from, gate, ok := matchOpPair[fusableConvPredecessor, *squeezeExciteOp](s); ok {
			gate.fusedPredecessor = fusedPredecessor{from, before}
			s.recordRewrite(2)
		}
		if c, to, ok := matchOpPair[*convOp, fusableConvSuccessor](s); ok {
			c.successor = to
			// The derivative of a fused ReLU needs the output gradient in memory,
			// so that gradient can be deferred only without a ReLU.
			if !c.fusesReLU {
				c.deferredGradOutput = to.deferGradInput()
			}
			s.recordRewrite(2)
		}
	},
}

// A fusableConvPredecessor is an operator, such as a normalisation, whose output the
// next convolution can compute strip by strip while that convolution loads its
// input. The convolution also runs the first part of the producer's backward
// pass.
type fusableConvPredecessor interface {
	// deferOutput makes the operator stop storing its output. Its forward pass
	// instead fills in the returned Source, from which the next convolution
	// computes that output on demand.
	deferOutput() *kernels.Source
	fusedGradOutputSink(r *runContext, x, gy kernels.Maps) kernels.Sink
}

// A fusableConvSuccessor is an operator, such as a normalisation, that shares work
// with the preceding convolution. The convolution runs the first part of the
// consumer's forward pass, and the last part of the consumer's backward pass.
type fusableConvSuccessor interface {
	// deferGradInput makes the operator stop storing its input gradient. Its
	// backward pass instead fills in the returned Source, from which the
	// preceding convolution computes that gradient on demand.
	deferGradInput() *kernels.Source
	fusedInputSink(r *runContext, x kernels.Maps) kernels.Sink
}

// A fusedPredecessor refers to the preceding operator and its node, if that
// operator's backward pass is partly fused into the operator that embeds this
// struct. Both fields are nil otherwise.
type fusedPredecessor struct {
	predecessor     fusableConvPredecessor
	predecessorNode *opNode
}

// convFusedNeighbours refers to the operators before and after a convolution whose
// work is fused into that convolution, and to their lazily computed results.
// Each field is nil if that fusion does not apply.
type convFusedNeighbours struct {
	fusedPredecessor
	deferredInput      *kernels.Source
	successor          fusableConvSuccessor
	deferredGradOutput *kernels.Source
}

// deferredOrStoredMaps returns the source from which a convolution reads
// feature maps. That is *deferred if a fused neighbour provides the maps
// lazily, and the stored maps m if deferred is nil.
func deferredOrStoredMaps(deferred *kernels.Source, m kernels.Maps) kernels.Source {
	if deferred != nil {
		return *deferred
	}
	return kernels.Source{Maps: m}
}

func (n *convFusedNeighbours) outputSink(r *runContext, y kernels.Maps) kernels.Sink {
	if n.successor != nil {
		return n.successor.fusedInputSink(r, y)
	}
	return kernels.Sink{Maps: y}
}

func (p *fusedPredecessor) gradInputSink(r *runContext, gx kernels.Maps) kernels.Sink {
	if p.predecessor != nil {
		return p.predecessor.fusedGradOutputSink(r, p.predecessorNode.input, gx)
	}
	return kernels.Sink{Maps: gx}
}

// lazyOutputAndGradInput lets an operator skip storing its output or its input
// gradient. An adjacent convolution then computes those values lazily, one
// strip of pixels at a time.
type lazyOutputAndGradInput struct {
	defersOutput, defersGradInput bool
	// deferredOutput and deferredGradInput tell the adjacent convolutions how
	// to compute the operator's output and input gradient lazily in the current
	// pass.
	deferredOutput, deferredGradInput kernels.Source
}

func (d *lazyOutputAndGradInput) deferOutput() *kernels.Source {
	d.defersOutput = true
	return &d.deferredOutput
}

func (d *lazyOutputAndGradInput) deferGradInput() *kernels.Source {
	d.defersGradInput = true
	return &d.deferredGradInput
}

package nn

import "convoy/kernels"

// fuseNeighboursIntoConv lets convolutions run the passes of their neighbours. It takes only pairs that the
// backward pass reaches, so no Cut parts one.
var fuseNeighboursIntoConv = graphRewrite{
	name: "strips", modes: forTraining,
	description: "a convolution runs the passes of the normalisations and gates around it while the maps are in the cache",
	apply: func(s rewriteSite) {
		if s.nodeIndex < s.findFirstBackwardNode() {
			return
		}
		before := s.nodes[s.nodeIndex]
		if from, c, ok := matchOpPair[fusableProducer, *convOp](s); ok && c.plan.Strips() {
			c.fusedProducer, c.deferredInput, before.skipsOutputBuffer = fusedProducer{from, before}, from.deferOutput(), true
			s.recordRewrite(2)
		}
		if from, gate, ok := matchOpPair[fusableProducer, *squeezeExciteOp](s); ok { // it reads its input too often to compute it each time
			gate.fusedProducer = fusedProducer{from, before}
			s.recordRewrite(2)
		}
		if c, to, ok := matchOpPair[*convOp, fusableConsumer](s); ok {
			c.consumer = to
			if !c.fusesReLU { // whose derivative needs a stored gradient
				c.deferredGradOutput = to.deferGradInput()
			}
			s.recordRewrite(2)
		}
	},
}

// A fusableProducer is an operator whose output the convolution behind it can compute strip by strip,
// while it loads its input. The convolution also begins the supplier's backward pass.
type fusableProducer interface {
	// deferOutput stops the operator from storing its output, and returns where forward leaves it instead.
	deferOutput() *kernels.Source
	gradOutputSink(r *runContext, x, gy kernels.Maps) kernels.Sink
}

// A fusableConsumer is an operator whose forward pass the convolution before it can begin, and whose
// backward pass that convolution can finish.
type fusableConsumer interface {
	// deferGradInput stops the operator from storing gx, and returns where backward leaves it instead.
	deferGradInput() *kernels.Source
	inputSink(r *runContext, x kernels.Maps) kernels.Sink
}

// An fusedProducer is the supplier before an operator, if there is one.
type fusedProducer struct {
	producer     fusableProducer
	producerNode *opNode
}

// fusedNeighbours are the operators whose passes a convolution runs. Each may be nil.
type fusedNeighbours struct {
	fusedProducer
	deferredInput      *kernels.Source
	consumer           fusableConsumer
	deferredGradOutput *kernels.Source
}

// deferredOrStoredMaps returns what a neighbour left in place of m, if there is a neighbour.
func deferredOrStoredMaps(deferred *kernels.Source, m kernels.Maps) kernels.Source {
	if deferred != nil {
		return *deferred
	}
	return kernels.Source{Maps: m}
}

func (n *fusedNeighbours) outputSink(r *runContext, y kernels.Maps) kernels.Sink {
	if n.consumer != nil {
		return n.consumer.inputSink(r, y)
	}
	return kernels.Sink{Maps: y}
}

func (u *fusedProducer) gradInputSink(r *runContext, gx kernels.Maps) kernels.Sink {
	if u.producer != nil {
		return u.producer.gradOutputSink(r, u.producerNode.input, gx)
	}
	return kernels.Sink{Maps: gx}
}

// deferredResults has the results that an operator leaves to the convolutions around it.
type deferredResults struct {
	defersOutput, defersGradInput bool
	lazyOutput, lazyGradInput     kernels.Source // of this pass
}

func (u *deferredResults) deferOutput() *kernels.Source {
	u.defersOutput = true
	return &u.lazyOutput
}

func (u *deferredResults) deferGradInput() *kernels.Source {
	u.defersGradInput = true
	return &u.lazyGradInput
}

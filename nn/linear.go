package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// Linear is a fully connected layer with weights [Out][In]. Its input is flat.
// A ReLU that follows is fused with it.
type Linear struct {
	Out    int // values
	NoBias bool
	Init   Init // unset: Xavier
}

func (l Linear) String() string {
	return fmt.Sprintf("Linear %d", l.Out) + formatOmittedPart(l.NoBias, "bias")
}
func (Linear) typeName() string { return "linear" }

var linearSchema = newLayerSchema(Linear{Out: 5}, Shape{7, 1, 1}, "Fully connected layer. Its input must be a flat vector.",
	channelsAttribute("out", func(l *Linear) *int { return &l.Out }, "Number of outputs."),
	boolAttribute("bias", func(l *Linear) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each output."),
)

func (l Linear) buildOp(b *opBuilder, in Shape) (operator, error) {
	if in.H != 1 || in.W != 1 {
		return nil, fmt.Errorf("it takes a flat vector, not %v: put Flatten before it", in)
	}
	s := kernels.Linear{I: in.C, O: l.Out}
	if err := s.Check(); err != nil {
		return nil, err
	}
	weights, bias := l.Init.initializersFor(s.I, s.O)
	op := &linearOp{geometry: s, plan: kernels.NewFullyConnected(s), needsInputGrad: b.needsInputGrad}
	if l.NoBias {
		op.weights = b.addParam("weight", gradient.Weight, weights, s.O, s.I)
	} else {
		op.weights, op.bias = b.addLinearWeights(weights, s.O, s.I), b.addParam("bias", gradient.Bias, bias, s.O)
	}
	return op, nil
}

type linearOp struct {
	geometry       kernels.Linear
	plan           *kernels.FullyConnected
	weights, bias  paramRange
	needsInputGrad bool // the gradient of the input is needed
	fusesReLU      bool // a ReLU is fused
}

func (l *linearOp) outShape() Shape { return Shape{l.geometry.O, 1, 1} }

func (l *linearOp) fillInfo(i *Info) {
	i.Linear, i.MACs, i.Algorithm = &l.geometry, l.geometry.FLOPs()/2, "matrix product"
}

func (l *linearOp) memoryBytes(cuts []int) (packed, activations int) {
	return l.plan.Bytes(cuts[len(cuts)-1]), 0
}

func (l *linearOp) traits() opTraits {
	if l.fusesReLU {
		return opTraits{backwardNeeds: backwardNeedsOutputSigns}
	}
	return opTraits{}
}

func (l *linearOp) packWeights(r *runContext)            { l.plan.Pack(r.pool, l.weights.slice(r.params)) }
func (l *linearOp) sharePackedWeights(from weightPacker) { l.plan.Share(from.(*linearOp).plan) }

func (l *linearOp) forward(r *runContext, x, y kernels.Maps) {
	l.plan.Forward(r.pool, r.numExamples, x.V, l.weights.slice(r.params), l.bias.slice(r.params), l.fusesReLU, y.V)
}

func (l *linearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	if l.fusesReLU {
		kernels.ReLUBackward(r.pool, r.numExamples, l.geometry.O, y, gy, gy)
	}
	if p := r.grad.factoredLayerOf(l.weights); p != nil {
		r.writeGradFactors(p, x, gy)
	} else if !l.weights.frozen {
		l.plan.BackwardWeights(r.pool, x.V, gy.V, r.microBatchCuts, r.paramGrad(l.weights), r.paramGrad(l.bias))
	}
	if l.needsInputGrad {
		l.plan.BackwardData(r.pool, r.numExamples, gy.V, l.weights.slice(r.params), gx.V)
	}
}

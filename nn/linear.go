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

func (l Linear) String() string { return fmt.Sprintf("Linear %d", l.Out) + without(l.NoBias, "bias") }
func (Linear) kind() string     { return "linear" }

var linearForm = newForm(Linear{Out: 5}, Shape{7, 1, 1}, "Fully connected layer. Its input must be a flat vector.",
	channels("out", func(l *Linear) *int { return &l.Out }, "Number of outputs."),
	truth("bias", func(l *Linear) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each output."),
)

func (l Linear) bind(b *binder, in Shape) (operator, error) {
	if in.H != 1 || in.W != 1 {
		return nil, fmt.Errorf("it takes a flat vector, not %v: put Flatten before it", in)
	}
	s := kernels.Linear{I: in.C, O: l.Out}
	if err := s.Check(); err != nil {
		return nil, err
	}
	weights, bias := l.Init.of(s.I, s.O)
	op := &linear{s: s, plan: kernels.NewFullyConnected(s), below: b.below}
	if l.NoBias {
		op.weights = b.param("weight", gradient.Weight, weights, s.O, s.I)
	} else {
		op.weights, op.bias = b.factored(weights, s.O, s.I), b.param("bias", gradient.Bias, bias, s.O)
	}
	return op, nil
}

type linear struct {
	s             kernels.Linear
	plan          *kernels.FullyConnected
	weights, bias window
	below         bool // the gradient of the input is needed
	relu          bool // a ReLU is fused
}

func (l *linear) out() Shape { return Shape{l.s.O, 1, 1} }

func (l *linear) describe(i *Info) {
	i.Linear, i.MACs, i.Algorithm = &l.s, l.s.FLOPs()/2, "matrix product"
}

func (l *linear) memory(cuts []int) (packed, activations int) {
	return l.plan.Bytes(cuts[len(cuts)-1]), 0
}

func (l *linear) traits() traits {
	if l.relu {
		return traits{needs: signs}
	}
	return traits{}
}

func (l *linear) pack(r *run)       { l.plan.Pack(r.pool, l.weights.of(r.params)) }
func (l *linear) share(from packer) { l.plan.Share(from.(*linear).plan) }

func (l *linear) forward(r *run, x, y kernels.Maps) {
	l.plan.Forward(r.pool, r.n, x.V, l.weights.of(r.params), l.bias.of(r.params), l.relu, y.V)
}

func (l *linear) backward(r *run, x, y, gy, gx kernels.Maps, _ bool) {
	if l.relu {
		kernels.ReLUBackward(r.pool, r.n, l.s.O, y, gy, gy)
	}
	if p := r.grad.product(l.weights); p != nil {
		r.factors(p, x, gy)
	} else if !l.weights.frozen {
		l.plan.BackwardWeights(r.pool, x.V, gy.V, r.cuts, r.gradientOf(l.weights), r.gradientOf(l.bias))
	}
	if l.below {
		l.plan.BackwardData(r.pool, r.n, gy.V, l.weights.of(r.params), gx.V)
	}
}

package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// defaultEpsilon is what PyTorch's normalisations add to the variance.
const defaultEpsilon = 1e-5

// epsilon is the attribute of a normalisation that is added to the variance.
func epsilon[L Layer](field func(*L) *float32) attribute[L] {
	return number("epsilon", "above 0", func(v float32) bool { return v > 0 }, field, "Added to the variance.").or(func(l *L) { *field(l) = defaultEpsilon })
}

// norm normalises by statistics that it measures, with an epilogue.
type norm struct {
	epilogue
	unstored
	s            kernels.Norm
	plan         *kernels.Normalisation
	scale, shift window // scale is empty if there is none
}

// bindNorm takes a normalisation's parameters. groups is that of kernels.Norm.
func bindNorm(b *binder, in Shape, groups int, epsilon float32, scaled bool) (*norm, error) {
	if !(epsilon >= 0) {
		return nil, fmt.Errorf("an epsilon of %v: want one above 0", epsilon)
	}
	s := kernels.Norm{C: in.C, Pixels: in.pixels(), Groups: groups, Epsilon: cmp.Or(epsilon, defaultEpsilon)}
	n := &norm{epilogue: epilogue{shape: in}, s: s, plan: kernels.NewNormalisation(s)}
	if scaled {
		n.scale = b.param("weight", gradient.Scale, initializer{scale: 1}, in.C)
	}
	n.shift = b.param("bias", gradient.Bias, initializer{}, in.C)
	return n, nil
}

func (n *norm) memory(cuts []int) (packed, activations int) { return n.plan.Bytes(cuts), 0 }

func (n *norm) input(r *run, x kernels.Maps) kernels.Sink { return n.plan.Input(r.microBatches(), x) }

func (n *norm) forward(r *run, x, y kernels.Maps) {
	scale, shift := n.scale.of(r.params), n.shift.of(r.params)
	if n.supplies {
		n.y = n.plan.Output(r.pool, r.microBatches(), scale, shift, n.activation, x)
	} else {
		n.plan.Forward(r.pool, r.microBatches(), scale, shift, n.activation, x, n.shortcut, y)
	}
}

func (n *norm) outputGradient(_ *run, x, gy kernels.Maps) kernels.Sink {
	return n.plan.OutputGradient(n.activation, x, gy)
}

func (n *norm) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	if n.receives {
		n.gx = n.plan.InputGradient(r.pool, n.activation, x, n.shortcut, gy, gx)
	} else {
		n.plan.Backward(r.pool, n.activation, x, n.shortcut, gy, gx, add)
	}
	n.plan.Gradients(r.gradientOf(n.scale), r.gradientOf(n.shift))
}

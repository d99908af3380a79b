package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// LayerNorm normalises the channels of each pixel, or a flat vector, to mean 0 and variance 1.
// Then it scales and shifts each channel (Ba, Kiros and Hinton, "Layer normalization", 2016). It
// is timm's LayerNorm2d, and does not depend on the batch.
type LayerNorm struct {
	Epsilon float32 // added to the variance; unset: 1e-5
}

func (LayerNorm) String() string { return "LayerNorm" }
func (LayerNorm) kind() string   { return "layernorm" }

var layerNormForm = newForm(LayerNorm{Epsilon: 0.01}, Shape{6, 3, 2}, "Layer normalisation over the channels of each pixel.",
	epsilon(func(l *LayerNorm) *float32 { return &l.Epsilon }),
)

func (l LayerNorm) bind(b *binder, in Shape) (operator, error) {
	if !(l.Epsilon >= 0) {
		return nil, fmt.Errorf("an epsilon of %v: want one above 0", l.Epsilon)
	}
	return &layerNorm{
		shape: in, plan: kernels.NewLayerNormalisation(in.C, cmp.Or(l.Epsilon, defaultEpsilon)),
		scale: b.param("weight", gradient.Scale, initializer{scale: 1}, in.C),
		shift: b.param("bias", gradient.Bias, initializer{}, in.C),
	}, nil
}

type layerNorm struct {
	shape        Shape
	plan         *kernels.LayerNormalisation
	scale, shift window
}

func (n *layerNorm) out() Shape     { return n.shape }
func (n *layerNorm) traits() traits { return traits{windows: true, overGradient: true} }

func (n *layerNorm) memory(cuts []int) (packed, activations int) {
	return n.plan.Bytes(n.shape.pixels(), cuts), 0
}

func (n *layerNorm) forward(r *run, x, y kernels.Maps) {
	n.plan.Forward(r.pool, r.n*n.shape.pixels(), n.scale.of(r.params), n.shift.of(r.params), x, y)
}

func (n *layerNorm) backward(r *run, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V == nil {
		gx = gy
	}
	n.plan.Backward(r.pool, n.shape.pixels(), r.cuts, n.scale.of(r.params), x, gy, gx, r.gradientOf(n.scale), r.gradientOf(n.shift))
}

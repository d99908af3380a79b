package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/kernels"
)

// LayerScale multiplies each channel by a trained factor, the tensor gamma. With small initial
// factors at the end of its layers, a Residual begins as the identity (Touvron, Cord, Sablayrolles,
// Synnaeve and Jégou, "Going deeper with image transformers", 2021). The sum of that Residual and
// an activation that follows are fused with it.
type LayerScale struct {
	Initial float32 // the initial value of all factors; unset: 1e-6
	// OfBlock names the tensor after the Residual around the layer, as in timm's ConvNeXt:
	// i.gamma instead of i.j.gamma.
	OfBlock bool
	Tensor  string // another name for the tensor
}

const defaultLayerScale = 1e-6

func (LayerScale) String() string { return "LayerScale" }
func (LayerScale) kind() string   { return "layer_scale" }

var layerScaleForm = newForm(LayerScale{Initial: 0.5}, Shape{5, 3, 2}, "Multiplies each channel by a trained factor.",
	number("initial", "above 0", func(v float32) bool { return v > 0 }, func(l *LayerScale) *float32 { return &l.Initial }, "Initial value of the factors.").
		or(func(l *LayerScale) { l.Initial = defaultLayerScale }),
)

func (l LayerScale) bind(b *binder, in Shape) (operator, error) {
	if !(l.Initial >= 0 && l.Initial <= math.MaxFloat32) {
		return nil, fmt.Errorf("an initial factor of %v: want a finite one above 0", l.Initial)
	}
	if own := b.path; l.OfBlock && len(own) > 1 {
		b.path = own[:len(own)-1]
		defer func() { b.path = own }()
	}
	return &layerScale{
		channelwise: newChannelwise(in, 1, kernels.FusedActivation{}),
		gradients:   kernels.NewNormalisation(kernels.Norm{C: in.C, Pixels: in.pixels()}),
		gamma:       b.param(cmp.Or(l.Tensor, "gamma"), gradient.Scale, initializer{scale: float64(cmp.Or(l.Initial, defaultLayerScale))}, in.C),
	}, nil
}

// layerScale is a normalisation by the given mean 0 and variance 1, without a shift.
type layerScale struct {
	*channelwise
	gradients   *kernels.Normalisation
	gamma       window
	zeros, ones []float32 // made at their first use
}

func (s *layerScale) memory(cuts []int) (packed, activations int) { return s.gradients.Bytes(cuts), 0 }

func (s *layerScale) pack(r *run) {
	if s.zeros == nil {
		s.zeros, s.ones = make([]float32, s.shape.C), slices.Repeat([]float32{1}, s.shape.C)
	}
	s.plan.Set(s.zeros, s.gamma.of(r.params), s.zeros)
}

func (s *layerScale) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	if s.gamma.frozen {
		s.channelwise.backward(r, x, y, gy, gx, add)
		return
	}
	s.gradients.BackwardGiven(r.pool, r.cuts, s.plan, s.ones, s.activation, x, s.shortcut, gy, gx, add)
	s.gradients.Gradients(r.gradientOf(s.gamma), nil)
}

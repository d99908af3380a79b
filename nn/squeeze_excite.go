package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// SqueezeExcite multiplies each channel by a factor from 0 to 1, which it computes from the means
// of all channels of the example (Hu, Shen and Sun, "Squeeze-and-excitation networks", 2018):
//
//	y = x · gate(fc2(activation(fc1(mean(x)))))
//
// fc1 and fc2 are 1×1 convolutions with biases, named as in torchvision. timm calls them
// conv_reduce and conv_expand. A residual's sum and an activation that follow are fused with it.
type SqueezeExcite struct {
	Hidden int  // outputs of fc1
	SiLU   bool // the activation is SiLU, as in EfficientNet; unset: ReLU
	Hard   bool // the gate is HardSigmoid, as in MobileNetV3; unset: Sigmoid
	Init   Init // unset: Xavier

	FC1, FC2 string // other names for these layers
}

func (l SqueezeExcite) String() string {
	activation, gate := l.functions()
	return fmt.Sprintf("SqueezeExcite %d, %v, %v", l.Hidden, activation, gate)
}

func (SqueezeExcite) kind() string { return "squeeze_excite" }
func (SqueezeExcite) composite()   {}

var squeezeExciteForm = newForm(SqueezeExcite{Hidden: 2, SiLU: true}, Shape{5, 2, 3}, "Squeeze-and-excitation: scales each channel by sigmoid(fc2(relu(fc1(means of the channels)))).",
	channels("hidden", func(l *SqueezeExcite) *int { return &l.Hidden }, "Outputs of fc1."),
	truth("silu", func(l *SqueezeExcite) *bool { return &l.SiLU }, "Uses silu instead of relu."),
	truth("hard", func(l *SqueezeExcite) *bool { return &l.Hard }, "Uses hard_sigmoid instead of sigmoid."),
)

func (l SqueezeExcite) initialised(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l SqueezeExcite) functions() (activation, gate Layer) {
	activation, gate = ReLU{}, Sigmoid{}
	if l.SiLU {
		activation = SiLU{}
	}
	if l.Hard {
		gate = HardSigmoid{}
	}
	return activation, gate
}

// Excitation returns the layers that compute the factors of some channels from their means.
func (l SqueezeExcite) Excitation(channels int) Chain {
	activation, gate := l.functions()
	return Chain{
		Named{cmp.Or(l.FC1, "fc1"), Conv{Out: l.Hidden, Kernel: 1, Init: l.Init}},
		Named{"activation", activation},
		Named{cmp.Or(l.FC2, "fc2"), Conv{Out: channels, Kernel: 1, Init: l.Init}},
		Named{"gate", gate},
	}
}

func (l SqueezeExcite) bind(b *binder, in Shape) (operator, error) {
	if l.Hidden < 1 {
		return nil, fmt.Errorf("layer %s (%s), input %v: %d hidden channels: want at least 1", b.name(), l, in, l.Hidden)
	}
	b.field = b.field.after(Sides{in.H, in.W}, both(1))
	excitation, err := l.Excitation(in.C).chain(b, Shape{in.C, 1, 1})
	if err != nil {
		return nil, err
	}
	b.list(l, Info{Out: in})
	return newSqueezeExcite(in, excitation), nil
}

func newSqueezeExcite(in Shape, excitation *chain) *squeezeExcite {
	return &squeezeExcite{epilogue: epilogue{shape: in}, plan: kernels.NewGate(in.C, in.pixels()), excitation: excitation}
}

type squeezeExcite struct {
	epilogue
	unstored
	upstream
	plan       *kernels.Gate
	excitation *chain

	means, factors, gmeans, gfactors []float32 // [N][C]
}

// vectors returns a value for each channel of each example.
func (s *squeezeExcite) vectors(r *run, buffer *[]float32) kernels.Maps {
	return r.maps(buffer, s.excitation.out())
}

func (s *squeezeExcite) memory(cuts []int) (packed, activations int) {
	n := cuts[len(cuts)-1]
	return s.plan.Bytes(n), 4 * floatBytes * n * s.shape.C
}

func (s *squeezeExcite) forward(r *run, x, y kernels.Maps) {
	means, factors := s.vectors(r, &s.means), s.vectors(r, &s.factors)
	s.plan.Means(r.pool, x, means.V)
	s.excitation.forward(r, means, factors)
	if s.supplies {
		s.y = s.plan.Output(factors.V, s.activation, x)
	} else {
		s.plan.Forward(r.pool, factors.V, s.activation, x, s.shortcut, y)
	}
}

func (s *squeezeExcite) outputGradient(r *run, x, gy kernels.Maps) kernels.Sink {
	return s.plan.OutputGradient(s.vectors(r, &s.factors).V, s.activation, x, gy)
}

func (s *squeezeExcite) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	means, factors := s.vectors(r, &s.means), s.vectors(r, &s.factors)
	gmeans, gfactors := s.vectors(r, &s.gmeans), s.vectors(r, &s.gfactors)
	s.plan.BackwardFactors(r.pool, factors.V, s.activation, x, s.shortcut, gy, gfactors.V)
	s.excitation.backward(r, means, factors, gfactors, gmeans, false)
	if gx.V != nil && s.excitation.wantsInput {
		kernels.Divide(gmeans.V, gmeans.V, float32(s.shape.pixels()))
		s.plan.BackwardData(r.pool, factors.V, gmeans.V, gy, s.inputGradient(r, gx), add)
	}
}

package nn

import (
	"cmp"

	"convoy/gradient"
	"convoy/kernels"
)

// Subsample multiplies the sum of each 2×2 window by a coefficient and adds a bias. Each
// channel has one of each, and both are trained (LeCun, Bottou, Bengio and Haffner,
// "Gradient-based learning applied to document recognition", 1998, section II.B, layer
// S2). The paper's squashing function is a layer of its own. An odd last row or column is
// left out.
type Subsample struct {
	Max  bool // use the window's maximum instead of its sum
	Init Init // initialises the coefficients, as for 4 inputs and 1 output; unset: Xavier
}

func (l Subsample) String() string {
	if l.Max {
		return "Subsample 2×2, by maxima"
	}
	return "Subsample 2×2"
}

func (Subsample) kind() string { return "subsample" }

var subsampleForm = newForm(Subsample{}, Shape{3, 5, 6}, "Sum of each 2×2 window times a trained coefficient, plus a trained bias.",
	truth("max", func(l *Subsample) *bool { return &l.Max }, "Takes the maximum instead of the sum."),
)

func (l Subsample) initialised(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l Subsample) bind(b *binder, in Shape) (operator, error) {
	geometry := AvgPool{Kernel: 2}.Geometry(in)
	if err := geometry.Check(); err != nil {
		return nil, err
	}
	s := &subsample{shape: Shape{in.C, in.H / 2, in.W / 2}, factor: 4}
	s.pooling = &avgPool{s: geometry}
	if l.Max {
		s.pooling, s.factor = &maxPool{s: geometry, below: b.below}, 1
	}
	w, z := l.Init.of(4, 1)
	s.scale, s.shift = b.param("weight", gradient.Scale, w, in.C), b.param("bias", gradient.Bias, z, in.C)
	s.scales = make([]float32, in.C)
	return s, nil
}

// subsample uses the windows' means instead of their sums, and four times the
// coefficients. Both are exact, because 4 is a power of two.
type subsample struct {
	shape        Shape // the output's shape
	pooling      operator
	factor       float32 // multiplies the coefficients
	scale, shift window

	scales []float32 // factor times the coefficients
	pooled []float32
	taken  kernels.Maps // the windows' means or maxima
}

func (s *subsample) out() Shape             { return s.shape }
func (s *subsample) traits() traits         { return traits{windows: true, adds: true} }
func (s *subsample) window() (Sides, Sides) { return both(2), both(2) }

func (s *subsample) memory(cuts []int) (packed, activations int) {
	if h, ok := s.pooling.(holder); ok {
		packed, activations = h.memory(cuts)
	}
	return packed, activations + floatBytes*cuts[len(cuts)-1]*s.shape.Len()
}

func (s *subsample) forward(r *run, x, y kernels.Maps) {
	s.taken = r.maps(&s.pooled, s.shape)
	s.pooling.forward(r, x, s.taken)
	for i, v := range s.scale.of(r.params) {
		s.scales[i] = s.factor * v
	}
	kernels.AffineForward(r.pool, r.n*s.shape.pixels(), s.shape.C, s.taken, s.scales, s.shift.of(r.params), y)
}

func (s *subsample) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	scale := r.gradientOf(s.scale)
	kernels.AffineBackward(r.pool, s.shape.pixels(), s.shape.C, s.taken, gy, s.scales, r.cuts, gy, scale, r.gradientOf(s.shift))
	for i := range scale {
		scale[i] *= s.factor
	}
	s.pooling.backward(r, x, s.taken, gy, gx, add)
}

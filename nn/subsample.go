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

func (Subsample) typeName() string { return "subsample" }

var subsampleSchema = newLayerSchema(Subsample{}, Shape{3, 5, 6}, "Sum of each 2×2 window times a trained coefficient, plus a trained bias.",
	boolAttribute("max", func(l *Subsample) *bool { return &l.Max }, "Takes the maximum instead of the sum."),
)

func (l Subsample) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l Subsample) buildOp(b *opBuilder, in Shape) (operator, error) {
	geometry := AvgPool{Kernel: 2}.Geometry(in)
	if err := geometry.Check(); err != nil {
		return nil, err
	}
	s := &subsampleOp{shape: Shape{in.C, in.H / 2, in.W / 2}, coefficientMultiplier: 4}
	s.pooling = &avgPoolOp{geometry: geometry}
	if l.Max {
		s.pooling, s.coefficientMultiplier = &maxPoolOp{geometry: geometry, needsInputGrad: b.needsInputGrad}, 1
	}
	w, z := l.Init.initializersFor(4, 1)
	s.scale, s.shift = b.addParam("weight", gradient.Scale, w, in.C), b.addParam("bias", gradient.Bias, z, in.C)
	s.scaledCoefficients = make([]float32, in.C)
	return s, nil
}

// subsampleOp uses the windows' means instead of their sums, and four times the
// coefficients. Both are exact, because 4 is a power of two.
type subsampleOp struct {
	shape                 Shape // the output's shape
	pooling               operator
	coefficientMultiplier float32 // multiplies the coefficients
	scale, shift          paramRange

	scaledCoefficients []float32 // factor times the coefficients
	pooledBuffer       []float32
	pooledMaps         kernels.Maps // the windows' means or maxima
}

func (s *subsampleOp) outShape() Shape { return s.shape }
func (s *subsampleOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}
func (s *subsampleOp) kernelAndStride() (Sides, Sides) { return squareSides(2), squareSides(2) }

func (s *subsampleOp) memoryBytes(cuts []int) (packed, activations int) {
	if h, ok := s.pooling.(memoryReporter); ok {
		packed, activations = h.memoryBytes(cuts)
	}
	return packed, activations + bytesPerFloat*cuts[len(cuts)-1]*s.shape.Len()
}

func (s *subsampleOp) forward(r *runContext, x, y kernels.Maps) {
	s.pooledMaps = r.mapsInBuffer(&s.pooledBuffer, s.shape)
	s.pooling.forward(r, x, s.pooledMaps)
	for i, v := range s.scale.slice(r.params) {
		s.scaledCoefficients[i] = s.coefficientMultiplier * v
	}
	kernels.AffineForward(r.pool, r.numExamples*s.shape.numPixels(), s.shape.C, s.pooledMaps, s.scaledCoefficients, s.shift.slice(r.params), y)
}

func (s *subsampleOp) backward(r *runContext, x, _, gy, gx kernels.Maps, add bool) {
	scale := r.paramGrad(s.scale)
	kernels.AffineBackward(r.pool, s.shape.numPixels(), s.shape.C, s.pooledMaps, gy, s.scaledCoefficients, r.microBatchCuts, gy, scale, r.paramGrad(s.shift))
	for i := range scale {
		scale[i] *= s.coefficientMultiplier
	}
	s.pooling.backward(r, x, s.pooledMaps, gy, gx, add)
}

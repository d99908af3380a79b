package nn

import (
	"cmp"

	"convoy/gradient"
	"convoy/kernels"
)

// Subsample is LeNet-5's trainable pooling (LeCun, Bottou, Bengio and Haffner,
// "Gradient-based learning applied to document recognition", 1998, section
// II.B, layer S2). It multiplies the sum of each 2×2 window by a coefficient
// and adds a bias. Each channel has its own trained coefficient and bias. The
// paper's activation is a separate layer. An odd last row or column of the
// input is ignored.
type Subsample struct {
	// Max takes the maximum of each 2×2 pooling window instead of its sum.
	Max bool
	// Init selects the initialisation of the per-channel pooling coefficients,
	// with a fan-in of 4 and a fan-out of 1. The zero value is Xavier.
	Init Init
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
	s := &trainablePoolingOp{outputShape: Shape{in.C, in.H / 2, in.W / 2}, meanToSumMultiplier: 4}
	s.pooling = &avgPoolOp{geometry: geometry}
	if l.Max {
		s.pooling, s.meanToSumMultiplier = &maxPoolOp{geometry: geometry, needsInputGrad: b.needsInputGrad}, 1
	}
	w, z := l.Init.initializersFor(4, 1)
	s.scale, s.shift = b.addParamTensor("weight", gradient.Scale, w, in.C), b.addParamTensor("bias", gradient.Bias, z, in.C)
	s.scaledCoefficients = make([]float32, in.C)
	return s, nil
}

// trainablePoolingOp computes LeNet-5's trainable 2×2 pooling. Instead of each
// window's sum, it takes the window's mean and multiplies the coefficient by 4.
// Both steps are exact, because 4 is a power of two.
type trainablePoolingOp struct {
	// outputShape is the shape of the pooled output.
	outputShape Shape
	pooling     operator
	// meanToSumMultiplier scales the trained coefficients. It is 4 with
	// average pooling, to turn a 2×2 window's mean into its sum, and 1 with max
	// pooling.
	meanToSumMultiplier float32
	scale, shift        paramRange

	// scaledCoefficients holds each channel's trained coefficient times
	// meanToSumMultiplier.
	scaledCoefficients []float32
	pooledBuffer       []float32
	// pooledMaps holds the mean or maximum of each pooling window, which the
	// backward pass needs for the coefficients' gradient.
	pooledMaps kernels.Maps
}

func (s *trainablePoolingOp) outShape() Shape { return s.outputShape }
func (s *trainablePoolingOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (s *trainablePoolingOp) receptiveWindowAndStride() (Sides, Sides) {
	return squareSides(2), squareSides(2)
}

func (s *trainablePoolingOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	if h, ok := s.pooling.(memoryReporter); ok {
		packedBytes, activationBytes = h.memoryBytes(microBatchOffsets)
	}
	return packedBytes, activationBytes + bytesPerFloat*microBatchOffsets[len(microBatchOffsets)-1]*s.outputShape.Len()
}

func (s *trainablePoolingOp) forward(r *runContext, x, y kernels.Maps) {
	s.pooledMaps = r.mapsInBuffer(&s.pooledBuffer, s.outputShape)
	s.pooling.forward(r, x, s.pooledMaps)
	for i, v := range s.scale.slice(r.params) {
		s.scaledCoefficients[i] = s.meanToSumMultiplier * v
	}
	kernels.AffineForward(r.pool, r.numExamples*s.outputShape.numPixels(), s.outputShape.C, s.pooledMaps, s.scaledCoefficients, s.shift.slice(r.params), y)
}

func (s *trainablePoolingOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	scale := r.paramGrad(s.scale)
	kernels.AffineBackward(r.pool, s.outputShape.numPixels(), s.outputShape.C, s.pooledMaps, gy, s.scaledCoefficients, r.microBatchOffsets, gy, scale, r.paramGrad(s.shift))
	for i := range scale {
		scale[i] *= s.meanToSumMultiplier
	}
	s.pooling.backward(r, x, s.pooledMaps, gy, gx, accumulate)
}

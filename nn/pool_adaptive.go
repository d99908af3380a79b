package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// AdaptiveAvgPool is average pooling whose windows are chosen to give an output
// of a fixed size, like torch.nn.AdaptiveAvgPool2d. The output may be larger
// than the input.
type AdaptiveAvgPool struct {
	// Size is the height and width of the adaptive pooling's output. A nonzero
	// SizeHW overrides it.
	Size   int
	SizeHW Sides
}

// AdaptiveMaxPool is max pooling whose windows are chosen to give an output of
// a fixed size, like torch.nn.AdaptiveMaxPool2d. With Size 1 it is global max
// pooling.
type AdaptiveMaxPool AdaptiveAvgPool

func (l AdaptiveAvgPool) String() string {
	return "AdaptiveAvgPool to " + l.SizeHW.orSquareIfZero(l.Size).formatHxW()
}

func (l AdaptiveMaxPool) String() string {
	return "AdaptiveMaxPool to " + l.SizeHW.orSquareIfZero(l.Size).formatHxW()
}

func (AdaptiveAvgPool) typeName() string { return "adaptive_avgpool" }
func (AdaptiveMaxPool) typeName() string { return "adaptive_maxpool" }

var adaptiveAvgPoolSchema = newLayerSchema(AdaptiveAvgPool{Size: 3}, Shape{2, 5, 2}, "Average pooling to a fixed size, like nn.AdaptiveAvgPool2d.",
	heightWidthAttribute("size", 1, func(l *AdaptiveAvgPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output."),
)

var adaptiveMaxPoolSchema = newLayerSchema(AdaptiveMaxPool{Size: 3}, Shape{2, 2, 5}, "Max pooling to a fixed size, like nn.AdaptiveMaxPool2d.",
	heightWidthAttribute("size", 1, func(l *AdaptiveMaxPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output; 1 is global max pooling."),
)

// Geometry returns the adaptive average pooling's dimensions for an input of
// shape in, in the form that package kernels takes.
func (l AdaptiveAvgPool) Geometry(in Shape) kernels.AdaptivePool2D {
	size := l.SizeHW.orSquareIfZero(l.Size)
	return kernels.AdaptivePool2D{C: in.C, H: in.H, W: in.W, OutH: size.H, OutW: size.W}
}

// Geometry returns the adaptive max pooling's dimensions for an input of shape
// in, in the form that package kernels takes.
func (l AdaptiveMaxPool) Geometry(in Shape) kernels.AdaptivePool2D {
	s := AdaptiveAvgPool(l).Geometry(in)
	s.Max = true
	return s
}

func (l AdaptiveAvgPool) buildOp(b *opBuilder, in Shape) (operator, error) {
	return b.buildAdaptivePool(l.Geometry(in))
}

func (l AdaptiveMaxPool) buildOp(b *opBuilder, in Shape) (operator, error) {
	return b.buildAdaptivePool(l.Geometry(in))
}

func (b *opBuilder) buildAdaptivePool(s kernels.AdaptivePool2D) (operator, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	switch regular, ok := s.Regular(); {
	case ok && s.Max:
		return &maxPoolOp{geometry: regular, needsInputGrad: b.needsInputGrad}, nil
	case ok:
		return &avgPoolOp{geometry: regular}, nil
	}
	return &adaptivePoolOp{geometry: s, needsInputGrad: b.needsInputGrad}, nil
}

// adaptivePoolOp computes an adaptive pooling whose windows vary in size or
// spacing. Adaptive poolings with regular windows use the ordinary pooling
// operators.
type adaptivePoolOp struct {
	geometry      kernels.AdaptivePool2D
	argmaxIndices []uint8
	// needsInputGrad is true if the adaptive pooling's backward pass must
	// compute the input gradient.
	needsInputGrad bool
}

func (a *adaptivePoolOp) outShape() Shape {
	return Shape{a.geometry.C, a.geometry.OutH, a.geometry.OutW}
}
func (a *adaptivePoolOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }

func (a *adaptivePoolOp) receptiveWindowAndStride() (kernel, stride Sides) {
	largest := func(inputs, outputs int) (size int) {
		for i := range outputs {
			low, high := kernels.AdaptiveWindow(i, inputs, outputs)
			size = max(size, high-low)
		}
		return size
	}
	s := a.geometry
	return Sides{largest(s.H, s.OutH), largest(s.W, s.OutW)}, Sides{(s.H + s.OutH - 1) / s.OutH, (s.W + s.OutW - 1) / s.OutW}
}

func (a *adaptivePoolOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return 0, microBatchOffsets[len(microBatchOffsets)-1] * a.geometry.ArgBytes()
}

func (a *adaptivePoolOp) forward(r *runContext, x, y kernels.Maps) {
	var arg []uint8
	if r.training && a.needsInputGrad {
		a.argmaxIndices = floats.Grown(a.argmaxIndices, r.numExamples*a.geometry.ArgBytes())
		arg = a.argmaxIndices
	}
	kernels.AdaptivePoolForward(r.pool, a.geometry, r.numExamples, x, y, arg)
}

func (a *adaptivePoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil && a.needsInputGrad {
		kernels.AdaptivePoolBackward(r.pool, a.geometry, r.numExamples, gy, a.argmaxIndices, gx)
	}
}

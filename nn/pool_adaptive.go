package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// AdaptiveAvgPool takes the means of as many windows as give an output of a fixed size, like
// torch.nn.AdaptiveAvgPool2d. The output may be larger than the input.
type AdaptiveAvgPool struct {
	Size   int // the output's height and width
	SizeHW Sides
}

// AdaptiveMaxPool takes the maxima of AdaptiveAvgPool's windows. With Size 1 it is global max pooling.
type AdaptiveMaxPool AdaptiveAvgPool

func (l AdaptiveAvgPool) String() string {
	return "AdaptiveAvgPool to " + l.SizeHW.orSquare(l.Size).formatHxW()
}

func (l AdaptiveMaxPool) String() string {
	return "AdaptiveMaxPool to " + l.SizeHW.orSquare(l.Size).formatHxW()
}

func (AdaptiveAvgPool) typeName() string { return "adaptive_avgpool" }
func (AdaptiveMaxPool) typeName() string { return "adaptive_maxpool" }

var adaptiveAvgPoolSchema = newLayerSchema(AdaptiveAvgPool{Size: 3}, Shape{2, 5, 2}, "Average pooling to a fixed size, like nn.AdaptiveAvgPool2d.",
	sidesAttribute("size", 1, func(l *AdaptiveAvgPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output."),
)

var adaptiveMaxPoolSchema = newLayerSchema(AdaptiveMaxPool{Size: 3}, Shape{2, 2, 5}, "Max pooling to a fixed size, like nn.AdaptiveMaxPool2d.",
	sidesAttribute("size", 1, func(l *AdaptiveMaxPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output; 1 is global max pooling."),
)

// Geometry describes the pooling of an input to the kernels.
func (l AdaptiveAvgPool) Geometry(in Shape) kernels.AdaptivePool2D {
	size := l.SizeHW.orSquare(l.Size)
	return kernels.AdaptivePool2D{C: in.C, H: in.H, W: in.W, OutH: size.H, OutW: size.W}
}

// Geometry describes the pooling of an input to the kernels.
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

// adaptivePoolOp has windows whose sizes or distances differ.
type adaptivePoolOp struct {
	geometry       kernels.AdaptivePool2D
	argmaxIndices  []uint8
	needsInputGrad bool // the gradient of the input is needed
}

func (a *adaptivePoolOp) outShape() Shape {
	return Shape{a.geometry.C, a.geometry.OutH, a.geometry.OutW}
}
func (a *adaptivePoolOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }

func (a *adaptivePoolOp) kernelAndStride() (kernel, stride Sides) {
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

func (a *adaptivePoolOp) memoryBytes(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * a.geometry.ArgBytes()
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

package nn

import (
	"cmp"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// MaxPool takes the maximum of each pooling window. Padding is never the
// maximum. If several values equal the maximum, the first in row-major order
// gets the gradient.
type MaxPool struct {
	// Kernel is the height and width of the pooling window.
	Kernel int
	// Stride is the distance in pixels between pooling windows. Zero means the
	// window size.
	Stride int
	// Pad is the padding on every side of the input, in pixels. It may be at
	// most half the pooling window.
	Pad int
	// Ceil rounds the output size up, like ceil_mode in PyTorch. The last
	// pooling window may then extend past the padding, provided that it begins
	// inside the input.
	Ceil bool

	KernelHW, StrideHW, PadHW Sides
}

func (l MaxPool) String() string { return "MaxPool " + l.fieldPointers().String() }
func (MaxPool) typeName() string { return "maxpool" }

var maxPoolSchema = newLayerSchema(MaxPool{Kernel: 3, Stride: 2, Pad: 1}, Shape{2, 5, 6}, "Max pooling.",
	poolAttributes((*MaxPool).fieldPointers)...,
)

// poolingFieldPointers points to the settings that MaxPool and AvgPool have in common, so
// that one implementation can read and set them for both layers.
type poolingFieldPointers struct {
	kernel, stride, pad       *int
	kernelHW, strideHW, padHW *Sides
	ceilMode                  *bool
}

func (l *MaxPool) fieldPointers() poolingFieldPointers {
	return poolingFieldPointers{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (f poolingFieldPointers) resolveSizes() (kernel, stride, pad Sides) {
	kernel = f.kernelHW.orSquareIfZero(*f.kernel)
	return kernel, cmp.Or(f.strideHW.orSquareIfZero(*f.stride), kernel), f.padHW.orSquareIfZero(*f.pad)
}

func (f poolingFieldPointers) String() string {
	kernel, stride, pad := f.resolveSizes()
	s := kernel.formatHxW() + stride.formatUnlessDefault("stride", kernel) + pad.formatUnlessDefault("padding", squareSides(0))
	if *f.ceilMode {
		s += ", ceil mode"
	}
	return s
}

func (f poolingFieldPointers) geometry(in Shape) kernels.Pool2D {
	kernel, stride, pad := f.resolveSizes()
	return kernels.Pool2D{
		C: in.C, H: in.H, W: in.W, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, Ceil: *f.ceilMode,
	}
}

// poolAttributes returns the job-file attributes that all pooling layers share
// (kernel, stride, padding and ceil_mode), followed by extra.
func poolAttributes[L Layer](fields func(*L) poolingFieldPointers, extra ...attributeSchema[L]) []attributeSchema[L] {
	stride := heightWidthAttribute("stride", 1, func(l *L) (*int, *Sides) { return fields(l).stride, fields(l).strideHW }, "Step between windows.")
	stride.defaultFromAttribute = "kernel"
	stride.setDefault = func(l *L) {
		f := fields(l)
		*f.stride, *f.strideHW = *f.kernel, *f.kernelHW
	}
	return append([]attributeSchema[L]{
		heightWidthAttribute("kernel", 1, func(l *L) (*int, *Sides) { return fields(l).kernel, fields(l).kernelHW }, "Size of the window."),
		stride,
		heightWidthAttribute("padding", 0, func(l *L) (*int, *Sides) { return fields(l).pad, fields(l).padHW }, "Padding on each side, at most half the kernel size.").withZeroDefault(),
		boolAttribute("ceil_mode", func(l *L) *bool { return fields(l).ceilMode }, "Rounds the output's size up, so the last window may be partial.").withDefaultOmittedOnWrite("false"),
	}, extra...)
}

// Geometry returns the max pooling's dimensions for an input of shape in, in
// the form that package kernels takes.
func (l MaxPool) Geometry(in Shape) kernels.Pool2D { return l.fieldPointers().geometry(in) }

func (l MaxPool) buildOp(b *opBuilder, in Shape) (operator, error) {
	s := l.Geometry(in)
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &maxPoolOp{geometry: s, needsInputGrad: b.needsInputGrad}, nil
}

func poolKernelAndStride(s kernels.Pool2D) (kernel, stride Sides) {
	return Sides{s.KH, s.KW}, Sides{s.StrideH, s.StrideW}
}

// maxPoolOp is the operator of max pooling. It records where each window's
// maximum lies, so that the backward pass can route the gradient there.
type maxPoolOp struct {
	geometry      kernels.Pool2D
	argmaxIndices []uint8
	// needsInputGrad is true if the max pooling's backward pass must compute
	// the input gradient. Only then does the forward pass save the positions of
	// the maxima.
	needsInputGrad bool
}

func (m *maxPoolOp) outShape() Shape {
	return Shape{m.geometry.C, m.geometry.OutH(), m.geometry.OutW()}
}

func (m *maxPoolOp) receptiveWindowAndStride() (Sides, Sides) { return poolKernelAndStride(m.geometry) }

func (m *maxPoolOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (m *maxPoolOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return 0, microBatchOffsets[len(microBatchOffsets)-1] * m.geometry.ArgBytes()
}

func (m *maxPoolOp) forward(r *runContext, x, y kernels.Maps) {
	var arg []uint8
	if r.training && m.needsInputGrad {
		m.argmaxIndices = floats.Grown(m.argmaxIndices, r.numExamples*m.geometry.ArgBytes())
		arg = m.argmaxIndices
	}
	kernels.MaxPoolForward(r.pool, m.geometry, r.numExamples, x, y, arg)
}

func (m *maxPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil && m.needsInputGrad {
		kernels.MaxPoolBackward(r.pool, m.geometry, r.numExamples, gy, m.argmaxIndices, gx, accumulate)
	}
}

// AvgPool takes the mean of each pooling window, like torch.nn.AvgPool2d.
type AvgPool struct {
	// Kernel is the height and width of the pooling window.
	Kernel int
	// Stride is the distance in pixels between pooling windows. Zero means the
	// window size.
	Stride int
	// Pad is the zero padding on every side of the input, in pixels. It may be
	// at most half the pooling window.
	Pad int
	// Ceil rounds the output size up, like ceil_mode in PyTorch. Positions of a
	// pooling window beyond the padding never count in the mean.
	Ceil bool
	// ExcludePad leaves the padding's zeros out of each window's mean, like
	// count_include_pad=False in PyTorch.
	ExcludePad bool

	KernelHW, StrideHW, PadHW Sides
}

func (l *AvgPool) fieldPointers() poolingFieldPointers {
	return poolingFieldPointers{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (l AvgPool) String() string {
	return "AvgPool " + l.fieldPointers().String() + formatOmittedPart(l.ExcludePad, "padding in the mean")
}

func (AvgPool) typeName() string { return "avgpool" }

var avgPoolSchema = newLayerSchema(AvgPool{Kernel: 3, Stride: 1, Pad: 1}, Shape{2, 5, 4}, "Average pooling.",
	poolAttributes((*AvgPool).fieldPointers,
		boolAttribute("count_include_pad", func(l *AvgPool) *Off { return (*Off)(&l.ExcludePad) }, "Counts the padding's zeros in the mean."),
	)...,
)

// Geometry returns the average pooling's dimensions for an input of shape in,
// in the form that package kernels takes.
func (l AvgPool) Geometry(in Shape) kernels.Pool2D {
	s := l.fieldPointers().geometry(in)
	s.CountPad = !l.ExcludePad
	return s
}

func (l AvgPool) buildOp(_ *opBuilder, in Shape) (operator, error) {
	s := l.Geometry(in)
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &avgPoolOp{geometry: s}, nil
}

// GlobalAvgPool takes the mean of each channel and gives a flat vector (Lin,
// Chen and Yan, "Network in network", 2014).
type GlobalAvgPool struct{}

func (GlobalAvgPool) String() string   { return "GlobalAvgPool" }
func (GlobalAvgPool) typeName() string { return "gap" }

var globalAvgPoolSchema = newLayerSchema(GlobalAvgPool{}, Shape{3, 4, 5}, "Global average pooling. The output is a flat vector.")

func (GlobalAvgPool) buildOp(_ *opBuilder, in Shape) (operator, error) {
	s := globalPoolGeometry(in)
	return &avgPoolOp{geometry: s}, s.Check()
}

func globalPoolGeometry(in Shape) kernels.Pool2D {
	return kernels.Pool2D{C: in.C, H: in.H, W: in.W, KH: in.H, KW: in.W, StrideH: 1, StrideW: 1}
}

// avgPoolOp is the operator of average pooling. It keeps no state between the
// forward and the backward pass.
type avgPoolOp struct{ geometry kernels.Pool2D }

func (a *avgPoolOp) outShape() Shape {
	return Shape{a.geometry.C, a.geometry.OutH(), a.geometry.OutW()}
}

func (a *avgPoolOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (a *avgPoolOp) receptiveWindowAndStride() (Sides, Sides) { return poolKernelAndStride(a.geometry) }

func (a *avgPoolOp) forward(r *runContext, x, y kernels.Maps) {
	kernels.AvgPoolForward(r.pool, a.geometry, r.numExamples, x, y)
}

func (a *avgPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil {
		kernels.AvgPoolBackward(r.pool, a.geometry, r.numExamples, gy, gx, accumulate)
	}
}

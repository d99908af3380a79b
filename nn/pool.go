package nn

import (
	"cmp"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// MaxPool takes the maximum of each window. Padding is never the maximum. If several
// values are equal, the first in row-major order gets the gradient.
type MaxPool struct {
	Kernel int // height and width
	Stride int // unset: Kernel
	Pad    int // on every side, at most half the kernel
	// Ceil rounds the output's size up: a last window may reach past the padding, if it begins before
	// the input ends.
	Ceil bool

	KernelHW, StrideHW, PadHW Sides
}

func (l MaxPool) String() string { return "MaxPool " + l.poolFieldPointers().String() }
func (MaxPool) typeName() string { return "maxpool" }

var maxPoolSchema = newLayerSchema(MaxPool{Kernel: 3, Stride: 2, Pad: 1}, Shape{2, 5, 6}, "Max pooling.",
	poolAttributes((*MaxPool).poolFieldPointers)...,
)

// poolFields are the settings that MaxPool and AvgPool share.
type poolFields struct {
	kernel, stride, pad       *int
	kernelHW, strideHW, padHW *Sides
	ceilMode                  *bool
}

func (l *MaxPool) poolFieldPointers() poolFields {
	return poolFields{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (f poolFields) resolveSizes() (kernel, stride, pad Sides) {
	kernel = f.kernelHW.orSquare(*f.kernel)
	return kernel, cmp.Or(f.strideHW.orSquare(*f.stride), kernel), f.padHW.orSquare(*f.pad)
}

func (f poolFields) String() string {
	kernel, stride, pad := f.resolveSizes()
	s := kernel.formatHxW() + stride.formatSetting("stride", kernel) + pad.formatSetting("padding", squareSides(0))
	if *f.ceilMode {
		s += ", ceil mode"
	}
	return s
}

func (f poolFields) geometry(in Shape) kernels.Pool2D {
	kernel, stride, pad := f.resolveSizes()
	return kernels.Pool2D{
		C: in.C, H: in.H, W: in.W, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, Ceil: *f.ceilMode,
	}
}

// poolAttributes returns the attributes of a layer's poolFields, followed by its own.
func poolAttributes[L Layer](fields func(*L) poolFields, extra ...attributeSchema[L]) []attributeSchema[L] {
	stride := sidesAttribute("stride", 1, func(l *L) (*int, *Sides) { return fields(l).stride, fields(l).strideHW }, "Step between windows.")
	stride.defaultFromAttribute = "kernel"
	stride.setDefault = func(l *L) {
		f := fields(l)
		*f.stride, *f.strideHW = *f.kernel, *f.kernelHW
	}
	return append([]attributeSchema[L]{
		sidesAttribute("kernel", 1, func(l *L) (*int, *Sides) { return fields(l).kernel, fields(l).kernelHW }, "Size of the window."),
		stride,
		sidesAttribute("padding", 0, func(l *L) (*int, *Sides) { return fields(l).pad, fields(l).padHW }, "Padding on each side, at most half the kernel size.").withZeroDefault(),
		boolAttribute("ceil_mode", func(l *L) *bool { return fields(l).ceilMode }, "Rounds the output's size up, so the last window may be partial.").withImpliedDefault("false"),
	}, extra...)
}

// Geometry describes the pooling of an input to the kernels.
func (l MaxPool) Geometry(in Shape) kernels.Pool2D { return l.poolFieldPointers().geometry(in) }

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

type maxPoolOp struct {
	geometry       kernels.Pool2D
	argmaxIndices  []uint8
	needsInputGrad bool // the gradient of the input is needed
}

func (m *maxPoolOp) outShape() Shape {
	return Shape{m.geometry.C, m.geometry.OutH(), m.geometry.OutW()}
}
func (m *maxPoolOp) kernelAndStride() (Sides, Sides) { return poolKernelAndStride(m.geometry) }

func (m *maxPoolOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (m *maxPoolOp) memoryBytes(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * m.geometry.ArgBytes()
}

func (m *maxPoolOp) forward(r *runContext, x, y kernels.Maps) {
	var arg []uint8
	if r.training && m.needsInputGrad {
		m.argmaxIndices = floats.Grown(m.argmaxIndices, r.numExamples*m.geometry.ArgBytes())
		arg = m.argmaxIndices
	}
	kernels.MaxPoolForward(r.pool, m.geometry, r.numExamples, x, y, arg)
}

func (m *maxPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil && m.needsInputGrad {
		kernels.MaxPoolBackward(r.pool, m.geometry, r.numExamples, gy, m.argmaxIndices, gx, add)
	}
}

// AvgPool takes the mean of each window.
type AvgPool struct {
	Kernel     int  // height and width
	Stride     int  // unset: Kernel
	Pad        int  // zeros on every side, at most half the kernel
	Ceil       bool // as in MaxPool; what lies past the padding never counts in the mean
	ExcludePad bool // the padding's zeros do not count in the mean

	KernelHW, StrideHW, PadHW Sides
}

func (l *AvgPool) poolFieldPointers() poolFields {
	return poolFields{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (l AvgPool) String() string {
	return "AvgPool " + l.poolFieldPointers().String() + formatOmittedPart(l.ExcludePad, "padding in the mean")
}

func (AvgPool) typeName() string { return "avgpool" }

var avgPoolSchema = newLayerSchema(AvgPool{Kernel: 3, Stride: 1, Pad: 1}, Shape{2, 5, 4}, "Average pooling.",
	poolAttributes((*AvgPool).poolFieldPointers,
		boolAttribute("count_include_pad", func(l *AvgPool) *Off { return (*Off)(&l.ExcludePad) }, "Counts the padding's zeros in the mean."),
	)...,
)

// Geometry describes the pooling of an input to the kernels.
func (l AvgPool) Geometry(in Shape) kernels.Pool2D {
	s := l.poolFieldPointers().geometry(in)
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

type avgPoolOp struct{ geometry kernels.Pool2D }

func (a *avgPoolOp) outShape() Shape {
	return Shape{a.geometry.C, a.geometry.OutH(), a.geometry.OutW()}
}
func (a *avgPoolOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}
func (a *avgPoolOp) kernelAndStride() (Sides, Sides) { return poolKernelAndStride(a.geometry) }

func (a *avgPoolOp) forward(r *runContext, x, y kernels.Maps) {
	kernels.AvgPoolForward(r.pool, a.geometry, r.numExamples, x, y)
}

func (a *avgPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil {
		kernels.AvgPoolBackward(r.pool, a.geometry, r.numExamples, gy, gx, add)
	}
}

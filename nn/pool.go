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

func (l MaxPool) String() string { return "MaxPool " + l.fields().String() }
func (MaxPool) kind() string     { return "maxpool" }

var maxPoolForm = newForm(MaxPool{Kernel: 3, Stride: 2, Pad: 1}, Shape{2, 5, 6}, "Max pooling.",
	poolAttributes((*MaxPool).fields)...,
)

// poolFields are the settings that MaxPool and AvgPool share.
type poolFields struct {
	kernel, stride, pad       *int
	kernelHW, strideHW, padHW *Sides
	ceil                      *bool
}

func (l *MaxPool) fields() poolFields {
	return poolFields{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (f poolFields) sides() (kernel, stride, pad Sides) {
	kernel = f.kernelHW.or(*f.kernel)
	return kernel, cmp.Or(f.strideHW.or(*f.stride), kernel), f.padHW.or(*f.pad)
}

func (f poolFields) String() string {
	kernel, stride, pad := f.sides()
	s := kernel.area() + stride.setting("stride", kernel) + pad.setting("padding", both(0))
	if *f.ceil {
		s += ", ceil mode"
	}
	return s
}

func (f poolFields) geometry(in Shape) kernels.Pool2D {
	kernel, stride, pad := f.sides()
	return kernels.Pool2D{
		C: in.C, H: in.H, W: in.W, KH: kernel.H, KW: kernel.W,
		StrideH: stride.H, StrideW: stride.W, PadH: pad.H, PadW: pad.W, Ceil: *f.ceil,
	}
}

// poolAttributes returns the attributes of a layer's poolFields, followed by its own.
func poolAttributes[L Layer](fields func(*L) poolFields, own ...attribute[L]) []attribute[L] {
	stride := sides("stride", 1, func(l *L) (*int, *Sides) { return fields(l).stride, fields(l).strideHW }, "Step between windows.")
	stride.from = "kernel"
	stride.unset = func(l *L) {
		f := fields(l)
		*f.stride, *f.strideHW = *f.kernel, *f.kernelHW
	}
	return append([]attribute[L]{
		sides("kernel", 1, func(l *L) (*int, *Sides) { return fields(l).kernel, fields(l).kernelHW }, "Size of the window."),
		stride,
		sides("padding", 0, func(l *L) (*int, *Sides) { return fields(l).pad, fields(l).padHW }, "Padding on each side, at most half the kernel size.").orZero(),
		truth("ceil_mode", func(l *L) *bool { return fields(l).ceil }, "Rounds the output's size up, so the last window may be partial.").implies("false"),
	}, own...)
}

// Geometry describes the pooling of an input to the kernels.
func (l MaxPool) Geometry(in Shape) kernels.Pool2D { return l.fields().geometry(in) }

func (l MaxPool) bind(b *binder, in Shape) (operator, error) {
	s := l.Geometry(in)
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &maxPool{s: s, below: b.below}, nil
}

func poolWindow(s kernels.Pool2D) (kernel, stride Sides) {
	return Sides{s.KH, s.KW}, Sides{s.StrideH, s.StrideW}
}

type maxPool struct {
	s     kernels.Pool2D
	arg   []uint8
	below bool // the gradient of the input is needed
}

func (m *maxPool) out() Shape             { return Shape{m.s.C, m.s.OutH(), m.s.OutW()} }
func (m *maxPool) window() (Sides, Sides) { return poolWindow(m.s) }

func (m *maxPool) traits() traits { return traits{windows: true, adds: true} }

func (m *maxPool) memory(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * m.s.ArgBytes()
}

func (m *maxPool) forward(r *run, x, y kernels.Maps) {
	var arg []uint8
	if r.training && m.below {
		m.arg = floats.Grown(m.arg, r.n*m.s.ArgBytes())
		arg = m.arg
	}
	kernels.MaxPoolForward(r.pool, m.s, r.n, x, y, arg)
}

func (m *maxPool) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil && m.below {
		kernels.MaxPoolBackward(r.pool, m.s, r.n, gy, m.arg, gx, add)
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

func (l *AvgPool) fields() poolFields {
	return poolFields{&l.Kernel, &l.Stride, &l.Pad, &l.KernelHW, &l.StrideHW, &l.PadHW, &l.Ceil}
}

func (l AvgPool) String() string {
	return "AvgPool " + l.fields().String() + without(l.ExcludePad, "padding in the mean")
}

func (AvgPool) kind() string { return "avgpool" }

var avgPoolForm = newForm(AvgPool{Kernel: 3, Stride: 1, Pad: 1}, Shape{2, 5, 4}, "Average pooling.",
	poolAttributes((*AvgPool).fields,
		truth("count_include_pad", func(l *AvgPool) *Off { return (*Off)(&l.ExcludePad) }, "Counts the padding's zeros in the mean."),
	)...,
)

// Geometry describes the pooling of an input to the kernels.
func (l AvgPool) Geometry(in Shape) kernels.Pool2D {
	s := l.fields().geometry(in)
	s.CountPad = !l.ExcludePad
	return s
}

func (l AvgPool) bind(_ *binder, in Shape) (operator, error) {
	s := l.Geometry(in)
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &avgPool{s: s}, nil
}

// GlobalAvgPool takes the mean of each channel and gives a flat vector (Lin,
// Chen and Yan, "Network in network", 2014).
type GlobalAvgPool struct{}

func (GlobalAvgPool) String() string { return "GlobalAvgPool" }
func (GlobalAvgPool) kind() string   { return "gap" }

var globalAvgPoolForm = newForm(GlobalAvgPool{}, Shape{3, 4, 5}, "Global average pooling. The output is a flat vector.")

func (GlobalAvgPool) bind(_ *binder, in Shape) (operator, error) {
	s := globalPooling(in)
	return &avgPool{s: s}, s.Check()
}

func globalPooling(in Shape) kernels.Pool2D {
	return kernels.Pool2D{C: in.C, H: in.H, W: in.W, KH: in.H, KW: in.W, StrideH: 1, StrideW: 1}
}

type avgPool struct{ s kernels.Pool2D }

func (a *avgPool) out() Shape             { return Shape{a.s.C, a.s.OutH(), a.s.OutW()} }
func (a *avgPool) traits() traits         { return traits{windows: true, adds: true} }
func (a *avgPool) window() (Sides, Sides) { return poolWindow(a.s) }

func (a *avgPool) forward(r *run, x, y kernels.Maps) {
	kernels.AvgPoolForward(r.pool, a.s, r.n, x, y)
}

func (a *avgPool) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil {
		kernels.AvgPoolBackward(r.pool, a.s, r.n, gy, gx, add)
	}
}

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
}

func (l MaxPool) String() string {
	return "MaxPool " + square(l.Kernel) + settings(l.Stride, l.Kernel, l.Pad)
}

func (MaxPool) kind() string { return "maxpool" }

var maxPoolForm = newForm(MaxPool{Kernel: 3, Stride: 2, Pad: 1}, Shape{2, 5, 6}, "Max pooling.",
	poolAttributes(func(l *MaxPool) *MaxPool { return l })...,
)

// poolAttributes are the attributes of a layer with the fields of MaxPool.
func poolAttributes[L Layer](fields func(*L) *MaxPool) []attribute[L] {
	stride := integer("stride", 1, maxWindow, func(l *L) *int { return &fields(l).Stride }, "Step between windows.")
	stride.from, stride.unset = "kernel", func(l *L) { fields(l).Stride = fields(l).Kernel }
	return []attribute[L]{
		integer("kernel", 1, maxWindow, func(l *L) *int { return &fields(l).Kernel }, "Side of the square window."),
		stride,
		integer("padding", 0, maxWindow, func(l *L) *int { return &fields(l).Pad }, "Padding on each side, at most half the kernel size.").orZero(),
	}
}

func (l MaxPool) bind(b *binder, in Shape) (operator, error) {
	s := pooling(in, l.Kernel, l.Stride, l.Pad)
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &maxPool{s: s, below: b.below}, nil
}

// pooling describes square windows to the kernels.
func pooling(in Shape, kernel, stride, pad int) kernels.Pool2D {
	stride = cmp.Or(stride, kernel)
	return kernels.Pool2D{
		C: in.C, H: in.H, W: in.W, KH: kernel, KW: kernel,
		StrideH: stride, StrideW: stride, PadH: pad, PadW: pad, CountPad: true,
	}
}

type maxPool struct {
	s     kernels.Pool2D
	arg   []uint8
	below bool // the gradient of the input is needed
}

func (m *maxPool) out() Shape         { return Shape{m.s.C, m.s.OutH(), m.s.OutW()} }
func (m *maxPool) window() (int, int) { return m.s.KH, m.s.StrideH }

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

// AvgPool takes the mean of each window, including the padding's zeros.
type AvgPool struct {
	Kernel int // height and width
	Stride int // unset: Kernel
	Pad    int // zeros on every side, at most half the kernel
}

func (l AvgPool) String() string {
	return "AvgPool " + square(l.Kernel) + settings(l.Stride, l.Kernel, l.Pad)
}

func (AvgPool) kind() string { return "avgpool" }

var avgPoolForm = newForm(AvgPool{Kernel: 3, Stride: 1, Pad: 1}, Shape{2, 5, 4}, "Average pooling. The padding's zeros count in the mean.",
	poolAttributes(func(l *AvgPool) *MaxPool { return (*MaxPool)(l) })...,
)

func (l AvgPool) bind(_ *binder, in Shape) (operator, error) {
	s := pooling(in, l.Kernel, l.Stride, l.Pad)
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

func (a *avgPool) out() Shape         { return Shape{a.s.C, a.s.OutH(), a.s.OutW()} }
func (a *avgPool) traits() traits     { return traits{windows: true, adds: true} }
func (a *avgPool) window() (int, int) { return max(a.s.KH, a.s.KW), a.s.StrideH }

func (a *avgPool) forward(r *run, x, y kernels.Maps) {
	kernels.AvgPoolForward(r.pool, a.s, r.n, x, y)
}

func (a *avgPool) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil {
		kernels.AvgPoolBackward(r.pool, a.s, r.n, gy, gx, add)
	}
}

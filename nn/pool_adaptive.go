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

func (l AdaptiveAvgPool) String() string { return "AdaptiveAvgPool to " + l.SizeHW.or(l.Size).area() }

func (l AdaptiveMaxPool) String() string { return "AdaptiveMaxPool to " + l.SizeHW.or(l.Size).area() }

func (AdaptiveAvgPool) kind() string { return "adaptive_avgpool" }
func (AdaptiveMaxPool) kind() string { return "adaptive_maxpool" }

var adaptiveAvgPoolForm = newForm(AdaptiveAvgPool{Size: 3}, Shape{2, 5, 2}, "Average pooling to a fixed size, like nn.AdaptiveAvgPool2d.",
	sides("size", 1, func(l *AdaptiveAvgPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output."),
)

var adaptiveMaxPoolForm = newForm(AdaptiveMaxPool{Size: 3}, Shape{2, 2, 5}, "Max pooling to a fixed size, like nn.AdaptiveMaxPool2d.",
	sides("size", 1, func(l *AdaptiveMaxPool) (*int, *Sides) { return &l.Size, &l.SizeHW }, "Size of the output; 1 is global max pooling."),
)

// Geometry describes the pooling of an input to the kernels.
func (l AdaptiveAvgPool) Geometry(in Shape) kernels.AdaptivePool2D {
	size := l.SizeHW.or(l.Size)
	return kernels.AdaptivePool2D{C: in.C, H: in.H, W: in.W, OutH: size.H, OutW: size.W}
}

// Geometry describes the pooling of an input to the kernels.
func (l AdaptiveMaxPool) Geometry(in Shape) kernels.AdaptivePool2D {
	s := AdaptiveAvgPool(l).Geometry(in)
	s.Max = true
	return s
}

func (l AdaptiveAvgPool) bind(b *binder, in Shape) (operator, error) {
	return b.adaptive(l.Geometry(in))
}

func (l AdaptiveMaxPool) bind(b *binder, in Shape) (operator, error) {
	return b.adaptive(l.Geometry(in))
}

func (b *binder) adaptive(s kernels.AdaptivePool2D) (operator, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	switch regular, ok := s.Regular(); {
	case ok && s.Max:
		return &maxPool{s: regular, below: b.below}, nil
	case ok:
		return &avgPool{s: regular}, nil
	}
	return &adaptivePool{s: s, below: b.below}, nil
}

// adaptivePool has windows whose sizes or distances differ.
type adaptivePool struct {
	s     kernels.AdaptivePool2D
	arg   []uint8
	below bool // the gradient of the input is needed
}

func (a *adaptivePool) out() Shape     { return Shape{a.s.C, a.s.OutH, a.s.OutW} }
func (a *adaptivePool) traits() traits { return traits{windows: true} }

func (a *adaptivePool) window() (kernel, stride Sides) {
	largest := func(inputs, outputs int) (size int) {
		for i := range outputs {
			low, high := kernels.AdaptiveWindow(i, inputs, outputs)
			size = max(size, high-low)
		}
		return size
	}
	s := a.s
	return Sides{largest(s.H, s.OutH), largest(s.W, s.OutW)}, Sides{(s.H + s.OutH - 1) / s.OutH, (s.W + s.OutW - 1) / s.OutW}
}

func (a *adaptivePool) memory(cuts []int) (packed, activations int) {
	return 0, cuts[len(cuts)-1] * a.s.ArgBytes()
}

func (a *adaptivePool) forward(r *run, x, y kernels.Maps) {
	var arg []uint8
	if r.training && a.below {
		a.arg = floats.Grown(a.arg, r.n*a.s.ArgBytes())
		arg = a.arg
	}
	kernels.AdaptivePoolForward(r.pool, a.s, r.n, x, y, arg)
}

func (a *adaptivePool) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil && a.below {
		kernels.AdaptivePoolBackward(r.pool, a.s, r.n, gy, a.arg, gx)
	}
}

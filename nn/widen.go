package nn

import (
	"fmt"

	"convoy/kernels"
)

// Widen is a shortcut without parameters, option A of He et al., "Deep residual learning for
// image recognition", 2015. It keeps every Stride-th row and column, and adds channels of zeros:
// half of them, rounded down, before the others.
type Widen struct {
	Out    int // channels
	Stride int // unset: 1
}

func (l Widen) String() string {
	return fmt.Sprintf("Widen %d%s", l.Out, both(l.Stride).setting("stride", both(1)))
}
func (Widen) kind() string { return "widen" }

var widenForm = newForm(Widen{Out: 5, Stride: 2}, Shape{2, 5, 4}, "A shortcut without parameters: skips rows and columns, and adds channels of zeros.",
	channels("out", func(l *Widen) *int { return &l.Out }, "Output channels."),
	integer("stride", 1, maxWindow, func(l *Widen) *int { return &l.Stride }, "Keeps every Nth row and column.").or(func(l *Widen) { l.Stride = 1 }),
)

func (l Widen) bind(_ *binder, in Shape) (operator, error) {
	if l.Out < in.C {
		return nil, fmt.Errorf("it cannot remove channels: give it at least %d", in.C)
	}
	s := AvgPool{Kernel: 1, Stride: l.Stride}.Geometry(in)
	return &widen{avgPool{s}, l.Out, (l.Out - in.C) / 2}, s.Check()
}

// widen pools windows of one pixel into a window of its output's channels.
type widen struct {
	avgPool
	channels, first int
}

func (w *widen) out() Shape     { return Shape{w.channels, w.s.OutH(), w.s.OutW()} }
func (w *widen) traits() traits { return traits{adds: true} }

func (w *widen) forward(r *run, x, y kernels.Maps) {
	clear(y.V[:r.n*w.out().Len()])
	w.avgPool.forward(r, x, y.Window(w.first))
}

func (w *widen) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	w.avgPool.backward(r, x, y, gy.Window(w.first), gx, add)
}

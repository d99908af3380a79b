package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// Slice keeps the channels from Start up to End, like x[:, start:end] in PyTorch.
type Slice struct {
	Start int
	End   int // unset: all remaining channels
}

func (l Slice) String() string {
	if l.End == 0 {
		return fmt.Sprintf("Slice %d:", l.Start)
	}
	return fmt.Sprintf("Slice %d:%d", l.Start, l.End)
}

func (Slice) kind() string { return "slice" }

var sliceForm = newForm(Slice{Start: 1, End: 4}, Shape{5, 2, 3}, "Keeps a range of channels, like x[:, start:end].",
	integer("start", 0, maxChannels, func(l *Slice) *int { return &l.Start }, "The first channel, counted from 0.").orZero(),
	integer("end", 0, maxChannels, func(l *Slice) *int { return &l.End }, "The channel after the last one. 0 keeps all remaining channels.").orZero(),
)

func (l Slice) bind(_ *binder, in Shape) (operator, error) {
	end := cmp.Or(l.End, in.C)
	if l.Start < 0 || l.Start >= end || end > in.C {
		return nil, fmt.Errorf("want a start below the end, and an end of at most %d", in.C)
	}
	return &slice{in, l.Start, end - l.Start}, nil
}

type slice struct {
	in              Shape
	start, channels int
}

func (s *slice) out() Shape     { return Shape{s.channels, s.in.H, s.in.W} }
func (s *slice) traits() traits { return traits{windows: true, adds: true} }

func (s *slice) forward(r *run, x, y kernels.Maps) {
	kernels.CopyMaps(r.pool, r.n*s.in.pixels(), s.channels, x.Window(s.start), y)
}

func (s *slice) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	switch pixels := r.n * s.in.pixels(); {
	case gx.V == nil:
	case add:
		kernels.AddMaps(r.pool, pixels, s.channels, gy, gx.Window(s.start))
	default:
		if s.channels < s.in.C {
			clear(gx.V[:pixels*s.in.C])
		}
		kernels.CopyMaps(r.pool, pixels, s.channels, gy, gx.Window(s.start))
	}
}

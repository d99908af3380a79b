package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// Pad adds rows and columns around the maps, like torch.nn.functional.pad. A negative side crops.
type Pad struct {
	Top, Bottom, Left, Right int
	Mode                     PadMode
}

// A PadMode says which values the new pixels have.
type PadMode kernels.PadMode

// The modes are PyTorch's.
const (
	PadZeros     = PadMode(kernels.PadZeros)
	PadReflect   = PadMode(kernels.PadReflect)
	PadReplicate = PadMode(kernels.PadReplicate)
	PadCircular  = PadMode(kernels.PadCircular)
)

var padModes = []string{PadZeros: "zeros", PadReflect: "reflect", PadReplicate: "replicate", PadCircular: "circular"}

const wantPadMode = "zeros, reflect, replicate or circular"

func (m PadMode) String() string {
	if m < 0 || int(m) >= len(padModes) {
		return fmt.Sprintf("mode %d", int(m))
	}
	return padModes[m]
}

// MarshalText returns the mode's name in job files.
func (m PadMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads the output of MarshalText.
func (m *PadMode) UnmarshalText(text []byte) error {
	i := slices.Index(padModes, string(text))
	if i < 0 {
		return fmt.Errorf("unknown mode %.40q: want %s", text, wantPadMode)
	}
	*m = PadMode(i)
	return nil
}

func (l Pad) String() string {
	s := "Pad " + l.Mode.String()
	for i, side := range []int{l.Top, l.Bottom, l.Left, l.Right} {
		s += both(side).setting([]string{"top", "bottom", "left", "right"}[i], Sides{})
	}
	return s
}

func (Pad) kind() string { return "pad" }

var padForm = newForm(Pad{Top: 2, Bottom: 1, Left: -1, Right: 2, Mode: PadReflect}, Shape{2, 3, 4}, "Pads or crops each side of the maps, like F.pad.",
	padSide("top", func(l *Pad) *int { return &l.Top }, "Rows added above"),
	padSide("bottom", func(l *Pad) *int { return &l.Bottom }, "Rows added below"),
	padSide("left", func(l *Pad) *int { return &l.Left }, "Columns added on the left"),
	padSide("right", func(l *Pad) *int { return &l.Right }, "Columns added on the right"),
	unchecked("mode", wantPadMode, func(l *Pad) *PadMode { return &l.Mode }, "Values of the new pixels.").orZero(),
)

func padSide(name string, field func(*Pad) *int, meaning string) attribute[Pad] {
	return integer(name, -maxWindow, maxWindow, field, meaning+"; a negative number crops.").orZero()
}

func (l Pad) bind(_ *binder, in Shape) (operator, error) {
	s := kernels.Pad2D{C: in.C, H: in.H, W: in.W, Top: l.Top, Bottom: l.Bottom, Left: l.Left, Right: l.Right, Mode: kernels.PadMode(l.Mode)}
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &padding{s, kernels.NewPadding(s)}, nil
}

type padding struct {
	s    kernels.Pad2D
	plan *kernels.Padding
}

func (p *padding) out() Shape     { return Shape{p.s.C, p.s.OutH(), p.s.OutW()} }
func (p *padding) traits() traits { return traits{windows: true, adds: true} }

func (p *padding) forward(r *run, x, y kernels.Maps) { p.plan.Forward(r.pool, r.n, x, y) }

func (p *padding) backward(r *run, _, _, gy, gx kernels.Maps, add bool) {
	if gx.V != nil {
		p.plan.Backward(r.pool, r.n, gy, gx, add)
	}
}

package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// Pad adds rows and columns around the feature maps, like
// torch.nn.functional.pad. A negative amount crops that side.
type Pad struct {
	Top, Bottom, Left, Right int
	Mode                     PadMode
}

// A PadMode selects how a Pad layer fills the added pixels: with zeros, or by
// reflecting, replicating or wrapping the input.
type PadMode kernels.PadMode

// These padding modes behave like the modes constant (with zeros), reflect,
// replicate and circular of torch.nn.functional.pad.
const (
	PadZeros     = PadMode(kernels.PadZeros)
	PadReflect   = PadMode(kernels.PadReflect)
	PadReplicate = PadMode(kernels.PadReplicate)
	PadCircular  = PadMode(kernels.PadCircular)
)

var padModeNames = []string{PadZeros: "zeros", PadReflect: "reflect", PadReplicate: "replicate", PadCircular: "circular"}

const validPadModesText = "zeros, reflect, replicate or circular"

func (m PadMode) String() string {
	if m < 0 || int(m) >= len(padModeNames) {
		return fmt.Sprintf("mode %d", int(m))
	}
	return padModeNames[m]
}

// MarshalText returns the padding mode's name in job files, such as "reflect".
func (m PadMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText parses the name of a padding mode, such as "reflect". It
// returns an error for an unknown name.
func (m *PadMode) UnmarshalText(text []byte) error {
	i := slices.Index(padModeNames, string(text))
	if i < 0 {
		return fmt.Errorf("unknown mode %.40q: want %s", text, validPadModesText)
	}
	*m = PadMode(i)
	return nil
}

func (l Pad) String() string {
	s := "Pad " + l.Mode.String()
	for i, side := range []int{l.Top, l.Bottom, l.Left, l.Right} {
		s += squareSides(side).formatUnlessDefault([]string{"top", "bottom", "left", "right"}[i], Sides{})
	}
	return s
}

func (Pad) typeName() string { return "pad" }

var padSchema = newLayerSchema(Pad{Top: 2, Bottom: 1, Left: -1, Right: 2, Mode: PadReflect}, Shape{2, 3, 4}, "Pads or crops each side of the maps, like F.pad.",
	padSideAttribute("top", func(l *Pad) *int { return &l.Top }, "Rows added above"),
	padSideAttribute("bottom", func(l *Pad) *int { return &l.Bottom }, "Rows added below"),
	padSideAttribute("left", func(l *Pad) *int { return &l.Left }, "Columns added on the left"),
	padSideAttribute("right", func(l *Pad) *int { return &l.Right }, "Columns added on the right"),
	uncheckedAttribute("mode", validPadModesText, func(l *Pad) *PadMode { return &l.Mode }, "Values of the new pixels.").withZeroDefault(),
)

func padSideAttribute(name string, field func(*Pad) *int, meaning string) attributeSchema[Pad] {
	return intAttribute(name, -maxKernelStrideOrPadSize, maxKernelStrideOrPadSize, field, meaning+"; a negative number crops.").withZeroDefault()
}

func (l Pad) buildOp(_ *opBuilder, in Shape) (operator, error) {
	s := kernels.Pad2D{C: in.C, H: in.H, W: in.W, Top: l.Top, Bottom: l.Bottom, Left: l.Left, Right: l.Right, Mode: kernels.PadMode(l.Mode)}
	if err := s.Check(); err != nil {
		return nil, err
	}
	return &padOp{s, kernels.NewPadding(s)}, nil
}

// padOp is the operator of a standalone padding layer, which adds a border to
// each feature map.
type padOp struct {
	geometry   kernels.Pad2D
	kernelPlan *kernels.Padding
}

func (p *padOp) outShape() Shape { return Shape{p.geometry.C, p.geometry.OutH(), p.geometry.OutW()} }

func (p *padOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (p *padOp) forward(r *runContext, x, y kernels.Maps) {
	p.kernelPlan.Forward(r.pool, r.numExamples, x, y)
}

func (p *padOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil {
		p.kernelPlan.Backward(r.pool, r.numExamples, gy, gx, accumulate)
	}
}

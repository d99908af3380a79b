package kernels

import (
	"cmp"
	"fmt"

	"convoy/kernels/internal/remap"
)

// A PadMode says which values a border has, as in torch.nn.functional.pad.
type PadMode int

// The comments show the row abc with two more pixels on each side.
const (
	PadZeros     PadMode = iota // 00abc00
	PadReflect                  // cbabcba
	PadReplicate                // aaabccc
	PadCircular                 // bcabcab
)

// Pad2D is a border around one example [C][H][W]. A negative side crops. As in PyTorch, PadCircular crops
// before it pads, and the other modes afterwards.
type Pad2D struct {
	C, H, W                  int
	Top, Bottom, Left, Right int
	Mode                     PadMode
}

// OutH is the height of the output.
func (s Pad2D) OutH() int { return s.Top + s.H + s.Bottom }

// OutW is the width of the output.
func (s Pad2D) OutW() int { return s.Left + s.W + s.Right }

// Check returns an error that names the first invalid dimension.
func (s Pad2D) Check() error {
	switch {
	case s.C < 1 || s.H < 1 || s.W < 1:
		return fmt.Errorf("padding input %d×%d×%d (C×H×W): each must be at least 1", s.C, s.H, s.W)
	case s.Mode < PadZeros || s.Mode > PadCircular:
		return fmt.Errorf("unknown padding mode %d", s.Mode)
	}
	if err := cmp.Or(s.rows().check("rows"), s.columns().check("columns")); err != nil {
		return err
	}
	return within(maxValues, "its output", smallerInput, s.C, s.OutH(), s.OutW())
}

// A border is a Pad2D along one axis.
type border struct {
	before, size, after int
	mode                PadMode
}

func (s Pad2D) rows() border    { return border{s.Top, s.H, s.Bottom, s.Mode} }
func (s Pad2D) columns() border { return border{s.Left, s.W, s.Right, s.Mode} }

// kept is the number of positions that are not cropped.
func (b border) kept() int { return min(b.before, 0) + b.size + min(b.after, 0) }

func (b border) check(unit string) error {
	switch widest := max(b.before, b.after); {
	case b.kept() < 1:
		return fmt.Errorf("it crops all %d %s: crop fewer, or take larger images", b.size, unit)
	case b.mode == PadReflect && widest >= b.size:
		return fmt.Errorf("it reflects %d of %d %s: pad by at most %d, or take larger images", widest, b.size, unit, b.size-1)
	case b.mode == PadCircular && widest > b.kept():
		return fmt.Errorf("it wraps %d of %d %s around: pad by at most %[2]d, or take larger images", widest, b.kept(), unit)
	}
	return nil
}

// sources returns the positions that the border repeats at a distance before the input, and after it.
func (b border) sources(distance int) (before, after int) {
	switch b.mode {
	case PadReflect:
		return distance, b.size - 1 - distance
	case PadCircular:
		first := max(-b.before, 0)
		return first + b.kept() - distance, first + distance - 1
	}
	return 0, b.size - 1
}

func (b border) axis() remap.Axis {
	a := remap.Axis{Source: b.size, Size: b.before + b.size + b.after, Step: 1}
	var runs []remap.Run
	for distance := b.before; b.mode != PadZeros && distance > 0; distance-- {
		from, _ := b.sources(distance)
		runs = append(runs, remap.Run{To: b.before - distance, From: from, N: 1})
	}
	runs = append(runs, a.Inside(-b.before)...)
	for distance := 1; b.mode != PadZeros && distance <= b.after; distance++ {
		_, from := b.sources(distance)
		runs = append(runs, remap.Run{To: b.before + b.size - 1 + distance, From: from, N: 1})
	}
	a.Copies = [][]remap.Run{runs}
	return a
}

// A Padding is the plan of a Pad2D. All its maps may be windows of wider maps.
type Padding struct {
	s      Pad2D
	pixels remap.Map
}

// NewPadding plans s, and panics if s.Check returns an error.
func NewPadding(s Pad2D) *Padding {
	must(s.Check())
	return &Padding{s, remap.Map{C: s.C, Rows: s.rows().axis(), Columns: s.columns().axis()}}
}

// Forward computes y[oh][ow] = x[oh−Top][ow−Left] for n examples. The mode says what x is outside of
// the image.
func (d *Padding) Forward(p *Pool, n int, x, y Maps) {
	d.check("Padding.Forward", n, x, y)
	d.pixels.Gather(p.inner(), n, x.inner(), y.inner())
}

// Backward computes gx[ih][iw] = Σ gy[oh][ow] over the copies of the pixel, in row-major order from +0.
// With add, the sum is added to gx.
func (d *Padding) Backward(p *Pool, n int, gy, gx Maps, add bool) {
	d.check("Padding.Backward", n, gx, gy)
	d.pixels.Scatter(p.inner(), n, gy.inner(), gx.inner(), add)
}

func (d *Padding) check(op string, n int, in, out Maps) {
	in.check(op, "the input", n*d.s.H*d.s.W, d.s.C)
	out.check(op, "the output", n*d.s.OutH()*d.s.OutW(), d.s.C)
}

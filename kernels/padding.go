package kernels

import (
	"cmp"
	"fmt"

	"convoy/kernels/internal/remap"
)

// A PadMode selects the values that fill the padding, as the mode of torch.nn.functional.pad does.
type PadMode int

// The padding modes. Each comment shows the row abc with two pixels of padding on each side.
const (
	PadZeros     PadMode = iota // pads with zeros: 00abc00
	PadReflect                  // mirrors at the edge pixel: cbabcba
	PadReplicate                // repeats the edge pixel: aaabccc
	PadCircular                 // wraps around: bcabcab
)

// Pad2D describes the padding of one example [C][H][W]. A negative amount crops that side. As in PyTorch,
// PadCircular crops before it pads, and the other modes crop after they pad.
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
	if err := cmp.Or(s.verticalAxis().check("rows"), s.horizontalAxis().check("columns")); err != nil {
		return err
	}
	return checkSizeLimit(maxElementsPerExample, "its output", smallerInputAdvice, s.C, s.OutH(), s.OutW())
}

// An axisPadding describes the padding of a Pad2D along one axis, vertical or horizontal.
type axisPadding struct {
	padBefore, inputSize, padAfter int
	mode                           PadMode
}

func (s Pad2D) verticalAxis() axisPadding   { return axisPadding{s.Top, s.H, s.Bottom, s.Mode} }
func (s Pad2D) horizontalAxis() axisPadding { return axisPadding{s.Left, s.W, s.Right, s.Mode} }

// inputSizeAfterCropping returns how many input positions remain after negative padding has cropped the axis.
func (p axisPadding) inputSizeAfterCropping() int {
	return min(p.padBefore, 0) + p.inputSize + min(p.padAfter, 0)
}

func (p axisPadding) check(rowsOrColumns string) error {
	switch widest := max(p.padBefore, p.padAfter); {
	case p.inputSizeAfterCropping() < 1:
		return fmt.Errorf("it crops all %d %s: crop fewer, or take larger images", p.inputSize, rowsOrColumns)
	case p.mode == PadReflect && widest >= p.inputSize:
		return fmt.Errorf("it reflects %d of %d %s: pad by at most %d, or take larger images", widest, p.inputSize, rowsOrColumns, p.inputSize-1)
	case p.mode == PadCircular && widest > p.inputSizeAfterCropping():
		return fmt.Errorf("it wraps %d of %d %s around: pad by at most %[2]d, or take larger images", widest, p.inputSizeAfterCropping(), rowsOrColumns)
	}
	return nil
}

// paddingSourcePositions returns the input positions that are copied into the padding, at the given distance
// before the input's start and after its end.
func (p axisPadding) paddingSourcePositions(distance int) (before, after int) {
	switch p.mode {
	case PadReflect:
		return distance, p.inputSize - 1 - distance
	case PadCircular:
		first := max(-p.padBefore, 0)
		return first + p.inputSizeAfterCropping() - distance, first + distance - 1
	}
	return 0, p.inputSize - 1
}

func (p axisPadding) remapAxis() remap.Axis {
	a := remap.Axis{SrcSize: p.inputSize, DstSize: p.padBefore + p.inputSize + p.padAfter, SrcStride: 1}
	var runs []remap.CopyRun
	for distance := p.padBefore; p.mode != PadZeros && distance > 0; distance-- {
		from, _ := p.paddingSourcePositions(distance)
		runs = append(runs, remap.CopyRun{DstStart: p.padBefore - distance, SrcStart: from, Length: 1})
	}
	runs = append(runs, a.ClippedRun(-p.padBefore)...)
	for distance := 1; p.mode != PadZeros && distance <= p.padAfter; distance++ {
		_, from := p.paddingSourcePositions(distance)
		runs = append(runs, remap.CopyRun{DstStart: p.padBefore + p.inputSize - 1 + distance, SrcStart: from, Length: 1})
	}
	a.RunsByOutputImage = [][]remap.CopyRun{runs}
	return a
}

// A Padding pads or crops feature maps as a Pad2D describes. All maps may be channel windows of wider
// maps.
type Padding struct {
	shape    Pad2D
	pixelMap remap.PixelMap
}

// NewPadding plans s, and panics if s.Check returns an error.
func NewPadding(s Pad2D) *Padding {
	panicOnError(s.Check())
	return &Padding{s, remap.PixelMap{Channels: s.C, Rows: s.verticalAxis().remapAxis(), Columns: s.horizontalAxis().remapAxis()}}
}

// Forward computes y[oh][ow] = x[oh−Top][ow−Left] for n examples. The PadMode defines the values of x
// outside of the image.
func (d *Padding) Forward(p *Pool, n int, x, y Maps) {
	d.checkSizes("Padding.Forward", n, x, y)
	d.pixelMap.Gather(p.threadPool(), n, x.toInternal(), y.toInternal())
}

// Backward computes the gradient of the padding, gx[ih][iw] = Σ gy[oh][ow]. The sum is over all output
// pixels that copy the input pixel, in row-major order from +0. With add, the sum is added to gx.
func (d *Padding) Backward(p *Pool, n int, gy, gx Maps, add bool) {
	d.checkSizes("Padding.Backward", n, gx, gy)
	d.pixelMap.ScatterSum(p.threadPool(), n, gy.toInternal(), gx.toInternal(), add)
}

func (d *Padding) checkSizes(op string, n int, in, out Maps) {
	in.checkSize(op, "the input", n*d.shape.H*d.shape.W, d.shape.C)
	out.checkSize(op, "the output", n*d.shape.OutH()*d.shape.OutW(), d.shape.C)
}

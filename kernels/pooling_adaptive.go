package kernels

import (
	"cmp"
	"fmt"

	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/tensor"
)

// AdaptivePool2D pools one example [C][H][W] to [C][OutH][OutW], with the windows of AdaptiveWindow. The
// output may be larger than the input.
type AdaptivePool2D struct {
	C, H, W    int
	OutH, OutW int
	Max        bool // it takes the maximum, not the mean
}

// AdaptiveWindow returns the inputs [low, high) of output i along an axis. As in PyTorch, they are
// ⌊i·inputs/outputs⌋ and ⌈(i+1)·inputs/outputs⌉.
func AdaptiveWindow(i, inputs, outputs int) (low, high int) {
	return pooling.AdaptiveWindow(i, inputs, outputs)
}

// Check returns an error if a size is below 1 or too large.
func (s AdaptivePool2D) Check() error {
	if min(s.C, s.H, s.W, s.OutH, s.OutW) < 1 {
		return fmt.Errorf("adaptive pooling of %d×%d×%d (C×H×W) to %d×%d: each must be at least 1", s.C, s.H, s.W, s.OutH, s.OutW)
	}
	return cmp.Or(
		within(maxElements, "its input", smallerInput, s.C, s.H, s.W),
		within(maxValues, "its output", "take a smaller size, or fewer channels before it", s.C, s.OutH, s.OutW))
}

// ArgBytes is the length of arg for one example. It is 0 for means.
func (s AdaptivePool2D) ArgBytes() int { return pooling.Adaptive(s).ArgBytes() }

// Regular returns the Pool2D with the same windows, if there is one. Its kernels are faster.
func (s AdaptivePool2D) Regular() (Pool2D, bool) {
	kh, strideH, rows := regularWindows(s.H, s.OutH)
	kw, strideW, columns := regularWindows(s.W, s.OutW)
	return Pool2D{C: s.C, H: s.H, W: s.W, KH: kh, KW: kw, StrideH: strideH, StrideW: strideW}, rows && columns
}

func regularWindows(inputs, outputs int) (kernel, stride int, ok bool) {
	_, kernel = AdaptiveWindow(0, inputs, outputs)
	stride = max(inputs/outputs, 1)
	for i := range outputs {
		if low, high := AdaptiveWindow(i, inputs, outputs); low != i*stride || high != low+kernel {
			return 0, 0, false
		}
	}
	return kernel, stride, true
}

// AdaptivePoolForward computes each window of n examples as MaxPoolForward or AvgPoolForward does. It
// writes the positions of the maxima to arg, which may be nil if no backward pass follows.
func AdaptivePoolForward(p *Pool, s AdaptivePool2D, n int, x, y Maps, arg []uint8) {
	s.run("AdaptivePoolForward", p, n, x, y, arg, false)
}

// AdaptivePoolBackward gives the gradient of each output to its maximum, or in equal shares to its window.
// Each input sums its terms in the row-major order of the outputs, from +0 and without cuts.
func AdaptivePoolBackward(p *Pool, s AdaptivePool2D, n int, gy Maps, arg []uint8, gx Maps) {
	s.run("AdaptivePoolBackward", p, n, gx, gy, arg, true)
}

func (s AdaptivePool2D) run(op string, p *Pool, n int, in, out Maps, arg []uint8, backward bool) {
	must(s.Check())
	in.check(op, "the input", n*s.H*s.W, s.C)
	out.check(op, "the output", n*s.OutH*s.OutW, s.C)
	if arg != nil || backward {
		tensor.Length(op, "arg", len(arg), n*s.ArgBytes())
	}
	pooling.Adaptive(s).Run(p.inner(), n, in.inner(), out.inner(), arg, backward)
}

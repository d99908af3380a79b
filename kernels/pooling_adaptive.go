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
	Max        bool // selects max pooling instead of average pooling
}

// AdaptiveWindow returns the input positions [low, high) that adaptive pooling combines into output i
// along one axis. As in PyTorch, low is ⌊i·inputs/outputs⌋ and high is ⌈(i+1)·inputs/outputs⌉.
func AdaptiveWindow(i, inputs, outputs int) (low, high int) {
	return pooling.AdaptiveWindow(i, inputs, outputs)
}

// Check returns an error if a size is below 1 or too large.
func (s AdaptivePool2D) Check() error {
	if min(s.C, s.H, s.W, s.OutH, s.OutW) < 1 {
		return fmt.Errorf("adaptive pooling of %d×%d×%d (C×H×W) to %d×%d: each must be at least 1", s.C, s.H, s.W, s.OutH, s.OutW)
	}
	return cmp.Or(
		checkSizeLimit(maxTensorElements, "its input", smallerInputAdvice, s.C, s.H, s.W),
		checkSizeLimit(maxElementsPerExample, "its output", "take a smaller size, or fewer channels before it", s.C, s.OutH, s.OutW))
}

// ArgBytes returns the size of one example's argmax buffer (the argument arg). It is 0 for average
// pooling.
func (s AdaptivePool2D) ArgBytes() int { return pooling.AdaptiveShape(s).ArgmaxBytesPerExample() }

// Regular returns the ordinary pooling that has the same windows as the adaptive pooling s, if there is
// one. Ordinary pooling is faster.
func (s AdaptivePool2D) Regular() (Pool2D, bool) {
	kh, strideH, rows := equivalentFixedPoolWindow(s.H, s.OutH)
	kw, strideW, columns := equivalentFixedPoolWindow(s.W, s.OutW)
	return Pool2D{C: s.C, H: s.H, W: s.W, KH: kh, KW: kw, StrideH: strideH, StrideW: strideW}, rows && columns
}

func equivalentFixedPoolWindow(inputs, outputs int) (kernel, stride int, ok bool) {
	_, kernel = AdaptiveWindow(0, inputs, outputs)
	stride = max(inputs/outputs, 1)
	for i := range outputs {
		if low, high := AdaptiveWindow(i, inputs, outputs); low != i*stride || high != low+kernel {
			return 0, 0, false
		}
	}
	return kernel, stride, true
}

// AdaptivePoolForward computes adaptive max or average pooling for n examples. It pools each window as
// MaxPoolForward or AvgPoolForward does. It writes the positions of the maxima to arg, which may be nil
// if no backward pass follows.
func AdaptivePoolForward(p *Pool, s AdaptivePool2D, n int, x, y Maps, arg []uint8) {
	s.run("AdaptivePoolForward", p, n, x, y, arg, false)
}

// AdaptivePoolBackward computes the input gradient of adaptive pooling. Each output's gradient goes to
// the input that was its maximum, or in equal shares to all inputs of its window. Each input sums its
// terms in the row-major order of the outputs, in one uncut sum from +0.
func AdaptivePoolBackward(p *Pool, s AdaptivePool2D, n int, gy Maps, arg []uint8, gx Maps) {
	s.run("AdaptivePoolBackward", p, n, gx, gy, arg, true)
}

func (s AdaptivePool2D) run(op string, p *Pool, n int, in, out Maps, arg []uint8, backward bool) {
	panicOnError(s.Check())
	in.checkSize(op, "the input", n*s.H*s.W, s.C)
	out.checkSize(op, "the output", n*s.OutH*s.OutW, s.C)
	if arg != nil || backward {
		tensor.CheckLength(op, "arg", len(arg), n*s.ArgBytes())
	}
	pooling.AdaptiveShape(s).Run(p.threadPool(), n, in.toInternal(), out.toInternal(), arg, backward)
}

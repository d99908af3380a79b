package kernels

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"convoy/internal/lists"
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/tensor"
)

// Conv is a two-dimensional cross-correlation of one example [C][H][W] with weights
// [O][C / Groups][KH][KW], with strides and with zero padding on both sides. Its output is
// [O][OutH][OutW]. Groups divide the channels and the outputs evenly, and each group of
// outputs depends only on its own group of channels.
type Conv struct {
	C, H, W          int // input channels, height, width
	O, KH, KW        int // output channels, kernel height, width
	StrideH, StrideW int // the convolution's strides, each at least 1
	PadH, PadW       int // zero padding on each side of the input
	Groups           int `json:",omitempty"` // number of groups, which divides both C and O; 0 means 1
	// NoBias is true if the layer has no bias. Such layers have more algorithms to choose from, because
	// layers with a bias must stay bit-identical to the models that earlier releases trained.
	NoBias bool `json:",omitempty"`
	// DilationH and DilationW are the distances between the kernel's taps; 0 means 1. In the formulas of
	// Convolution, they multiply kh and kw in the positions of x.
	DilationH, DilationW int `json:",omitempty"`
	// ExtraH and ExtraW are additional zero padding below and on the right, as in TensorFlow's "same"
	// padding. They must be 0 unless TakesExtra returns true.
	ExtraH, ExtraW int `json:",omitempty"`
}

// toInternal converts s to the convolution shape of the internal packages, which has no dilation.
func (s Conv) toInternal() tensor.Conv {
	return tensor.Conv{
		C: s.C, H: s.H, W: s.W, O: s.O, KH: s.KH, KW: s.KW,
		StrideH: s.StrideH, StrideW: s.StrideW, PadH: s.PadH, PadW: s.PadW, ExtraH: s.ExtraH, ExtraW: s.ExtraW,
		Groups: s.Groups, NoBias: s.NoBias,
	}
}

// A convAxis is the geometry of a convolution along one axis, vertical or horizontal.
type convAxis struct{ inputSize, kernelSize, stride, pad, extraPad, dilation int }

func (s Conv) verticalAxis() convAxis {
	return convAxis{s.H, s.KH, s.StrideH, s.PadH, s.ExtraH, effectiveDilation(s.KH, s.DilationH)}
}

func (s Conv) horizontalAxis() convAxis {
	return convAxis{s.W, s.KW, s.StrideW, s.PadW, s.ExtraW, effectiveDilation(s.KW, s.DilationW)}
}

// effectiveDilation returns the dilation of a kernel along one axis. It returns 1 if the dilation is
// unset, or if the kernel has only one tap.
func effectiveDilation(kernel, dilation int) int {
	if kernel == 1 || dilation == 0 {
		return 1
	}
	return dilation
}

func (a convAxis) paddedSize() int        { return a.inputSize + 2*a.pad + a.extraPad }
func (a convAxis) dilatedKernelSize() int { return (a.kernelSize-1)*a.dilation + 1 }
func (a convAxis) outputSize() int        { return (a.paddedSize()-a.dilatedKernelSize())/a.stride + 1 }

// Span returns the height and width that the kernel covers with its dilation.
func (s Conv) Span() (h, w int) {
	return s.verticalAxis().dilatedKernelSize(), s.horizontalAxis().dilatedKernelSize()
}

// Dilated reports whether there are gaps between the kernel's taps.
func (s Conv) Dilated() bool { return s.verticalAxis().dilation > 1 || s.horizontalAxis().dilation > 1 }

// TakesExtra reports whether the convolution supports asymmetric padding (ExtraH and ExtraW). Only
// depthwise convolutions without dilation do.
func (s Conv) TakesExtra() bool { return s.toInternal().IsDepthwise() && !s.Dilated() }

// Pointwise reports whether pixel p of the output depends only on pixel p of the input.
func (s Conv) Pointwise() bool { return s.toInternal().IsPointwise() }

// TooSmall is the error for an image that is smaller than a convolution's kernel or a pooling window.
type TooSmall struct {
	Window string // names the window in the message, for example "pooling window"
	KH, KW int    // height and width of the kernel or pooling window
	H, W   int    // height and width of the image with its padding
}

func (e TooSmall) Error() string {
	return fmt.Sprintf("%s %d×%d is larger than the padded input %d×%d", e.Window, e.KH, e.KW, e.H, e.W)
}

// Check returns an error that names the first invalid dimension.
func (s Conv) Check() error {
	h, w := s.verticalAxis().paddedSize(), s.horizontalAxis().paddedSize()
	switch spanH, spanW := s.Span(); {
	case s.C < 1 || s.H < 1 || s.W < 1:
		return fmt.Errorf("convolution input %d×%d×%d (C×H×W): each must be at least 1", s.C, s.H, s.W)
	case s.O < 1 || s.KH < 1 || s.KW < 1:
		return fmt.Errorf("convolution of %d channels with kernel %d×%d: each must be at least 1", s.O, s.KH, s.KW)
	case s.Groups < 0 || s.C%s.toInternal().GroupCount() != 0 || s.O%s.toInternal().GroupCount() != 0:
		return fmt.Errorf("convolution from %d to %d channels in %d groups: the groups must divide both", s.C, s.O, s.Groups)
	case s.StrideH < 1 || s.StrideW < 1:
		return fmt.Errorf("convolution stride %d×%d: each must be at least 1", s.StrideH, s.StrideW)
	case s.PadH < 0 || s.PadW < 0:
		return fmt.Errorf("convolution padding %d×%d: each must be at least 0", s.PadH, s.PadW)
	case min(s.DilationH, s.DilationW) < 0 || max(s.DilationH, s.DilationW) > maxElementsPerExample:
		return fmt.Errorf("convolution dilation %d×%d: each must be between 1 and %d", s.DilationH, s.DilationW, maxElementsPerExample)
	case min(s.ExtraH, s.ExtraW) < 0:
		return fmt.Errorf("extra padding %d×%d: each must be at least 0", s.ExtraH, s.ExtraW)
	case max(s.ExtraH, s.ExtraW) > 0 && !s.TakesExtra():
		return fmt.Errorf("extra padding %d×%d: the convolution must be depthwise and not dilated", s.ExtraH, s.ExtraW)
	case h < s.KH || w < s.KW:
		return TooSmall{"convolution kernel", s.KH, s.KW, h, w}
	case h < spanH || w < spanW:
		return TooSmall{"dilated kernel", spanH, spanW, h, w}
	}
	err := cmp.Or(
		checkSizeLimit(maxElementsPerExample, "its input with the padding", smallerInputAdvice, s.C, h, w),
		checkSizeLimit(maxElementsPerExample, "its output", "take fewer channels, a larger stride or smaller images", s.O, s.OutH(), s.OutW()),
		checkSizeLimit(maxTensorElements, "its tensor of weights", "take fewer channels or a smaller kernel", s.O, s.C/s.toInternal().GroupCount(), s.KH, s.KW))
	if err != nil || !s.Dilated() {
		return err
	}
	return s.checkSpaceToBatchSizes()
}

// OutH is the height of the output.
func (s Conv) OutH() int { return s.verticalAxis().outputSize() }

// OutW is the width of the output.
func (s Conv) OutW() int { return s.horizontalAxis().outputSize() }

// In is the number of elements of one example's input.
func (s Conv) In() int { return s.toInternal().InputElements() }

// Out is the number of elements of one example's output.
func (s Conv) Out() int { return s.O * s.OutH() * s.OutW() }

// Weights is the number of elements of the weights, without the bias.
func (s Conv) Weights() int { return s.toInternal().NumWeights() }

// FLOPs is the number of multiplications and additions for one example in one pass: forward,
// backward-data or backward-weights.
func (s Conv) FLOPs() int { return 2 * s.Weights() * s.OutH() * s.OutW() }

// Linear is a fully connected layer from I to O values, with weights [O][I].
type Linear struct{ I, O int }

// Check returns an error if a size is below 1 or too large.
func (s Linear) Check() error {
	if s.I < 1 || s.O < 1 {
		return fmt.Errorf("fully connected layer from %d to %d values: each must be at least 1", s.I, s.O)
	}
	const fewerInputs, fewerOutputs = "pool the maps before it", "take fewer outputs"
	return cmp.Or(
		checkSizeLimit(maxElementsPerExample, "its input", fewerInputs, s.I, 1, 1),
		checkSizeLimit(maxElementsPerExample, "its output", fewerOutputs, s.O, 1, 1),
		checkSizeLimit(maxTensorElements, "its tensor of weights", fewerOutputs+", or "+fewerInputs, s.O, s.I))
}

// Weights is the number of elements of the weights, without the bias.
func (s Linear) Weights() int { return s.I * s.O }

// FLOPs is the number of multiplications and additions for one example in one pass: forward,
// backward-data or backward-weights.
func (s Linear) FLOPs() int { return 2 * s.Weights() }

// Pool2D is a pooling of one example [C][H][W] with windows of KH×KW. Its output is
// [C][OutH][OutW]. Windows that would reach past the padded input are left out, unless Ceil is set.
type Pool2D struct {
	C, H, W          int
	KH, KW           int
	StrideH, StrideW int  // strides of the pooling window, each at least 1
	PadH, PadW       int  // padding on each side, at most half the pooling window
	CountPad         bool // average pooling counts the padding in its divisor
	ReLU             bool // the input of max pooling is a ReLU's output; the backward pass includes that ReLU
	// Ceil rounds the output's size up, as PyTorch's ceil_mode does: a last window may reach past the
	// padding, if it begins before the input ends.
	Ceil bool
}

// Check returns an error that names the first invalid dimension.
func (s Pool2D) Check() error {
	switch {
	case s.C < 1 || s.H < 1 || s.W < 1:
		return fmt.Errorf("pooling input %d×%d×%d (C×H×W): each must be at least 1", s.C, s.H, s.W)
	case s.KH < 1 || s.KW < 1:
		return fmt.Errorf("pooling window %d×%d: each must be at least 1", s.KH, s.KW)
	case s.StrideH < 1 || s.StrideW < 1:
		return fmt.Errorf("pooling stride %d×%d: each must be at least 1", s.StrideH, s.StrideW)
	case s.PadH < 0 || s.PadW < 0 || 2*s.PadH > s.KH || 2*s.PadW > s.KW:
		return fmt.Errorf("pooling padding %d×%d: each must be between 0 and half the window %d×%d", s.PadH, s.PadW, s.KH, s.KW)
	case s.OutH() < 1 || s.OutW() < 1:
		return TooSmall{"pooling window", s.KH, s.KW, s.H + 2*s.PadH, s.W + 2*s.PadW}
	}
	return checkSizeLimit(maxTensorElements, "its input with the padding", smallerInputAdvice, s.C, s.H+2*s.PadH, s.W+2*s.PadW)
}

// OutH is the height of the output.
func (s Pool2D) OutH() int { return s.toInternal().OutH() }

// OutW is the width of the output.
func (s Pool2D) OutW() int { return s.toInternal().OutW() }

// In is the number of elements of one example's input.
func (s Pool2D) In() int { return s.toInternal().InputElements() }

// Out is the number of elements of one example's output.
func (s Pool2D) Out() int { return s.toInternal().OutputElements() }

// Count returns average pooling's divisor for the output (oh, ow). It is the number of the window's
// pixels that lie in the input, or with CountPad in the padded input.
func (s Pool2D) Count(oh, ow int) int { return (*pooling.Shape)(&s).AverageDivisor(oh, ow) }

// ArgBytes returns the size of max pooling's argmax buffer (the argument arg) for one example.
func (s Pool2D) ArgBytes() int { return s.toInternal().ArgmaxBytesPerExample() }

func (s Pool2D) toInternal() pooling.Shape { return pooling.Shape(s) }

// The limits of tensor sizes. Only the Check methods of the shapes enforce them. A network calls Check
// when it is built, and the kernels call Check again.
const (
	// maxTensorElements keeps the products of dimensions within an int, and max pooling's argmax
	// positions within 32 bits.
	maxTensorElements = math.MaxInt32
	// maxElementsPerExample limits the size of one example's input and output in a convolution or a fully
	// connected layer. It thereby bounds the memory for the copies that each thread makes of them.
	maxElementsPerExample = 1 << 27
)

const smallerInputAdvice = "take smaller images, less padding, or fewer channels before it"

// checkSizeLimit returns an error for users if the product of dims, which must be positive, exceeds
// limit. In the message, what names the tensor and remedy advises the user.
func checkSizeLimit(limit int, what, remedy string, dims ...int) error {
	left := limit
	for _, d := range dims {
		left /= d
	}
	if left > 0 {
		return nil
	}
	sides := lists.Map(dims, strconv.Itoa)
	return fmt.Errorf("%s has %s values, the limit is %d: %s", what, strings.Join(sides, "×"), limit, remedy)
}

// panicOnError panics with the error of a shape's Check.
func panicOnError(err error) {
	if err != nil {
		panic("kernels: " + err.Error())
	}
}

package kernels

import "convoy/kernels/internal/direct"

// A Stage is one convolution of an InvertedResidual, with the activation that follows it.
type Stage struct {
	Conv
	Activation FusedActivation
}

// An InvertedResidual computes the forward pass of an inverted residual block with constant weights
// (Sandler et al., "MobileNetV2: inverted residuals and linear bottlenecks", 2018). Its stages are
//
//   - an optional expansion: a convolution without groups, usually 1×1,
//   - a 3×3 or 5×5 depthwise convolution with a stride of 1 or 2 and "same" padding, which may be
//     TensorFlow's asymmetric padding,
//   - a 1×1 projection, to which a residual input may be added before the activation. A block with an
//     expansion may omit the projection, for example before squeeze-and-excitation.
//
// It computes a few rows at a time, so that the expanded feature maps stay in the cache. Each stage is
// bit-identical to a direct Convolution. If the stage has a residual input or an activation other than
// ReLU, that Convolution is followed by a Channelwise of scale 1. After Pack, callers with different
// pools may use the same InvertedResidual concurrently.
type InvertedResidual struct{ plan *direct.InvertedResidual }

// NewInvertedResidual plans two or three stages, or returns nil if they do not
// form an inverted residual block. addsResidual is true if the block adds a
// residual input.
func NewInvertedResidual(stages []Stage, addsResidual bool) *InvertedResidual {
	return newInvertedResidual(stages, addsResidual, false)
}

// NewMixedInvertedResidual is like NewInvertedResidual, but uses mixed precision. Its stages are
// bit-identical to those of NewMixedConvolution.
func NewMixedInvertedResidual(stages []Stage, addsResidual bool) *InvertedResidual {
	return newInvertedResidual(stages, addsResidual, true)
}

func newInvertedResidual(stages []Stage, addsResidual, mixedPrecision bool) *InvertedResidual {
	var inner []direct.InvertedResidualStage
	for _, s := range stages {
		panicOnError(s.Check())
		if s.Dilated() {
			return nil
		}
		inner = append(inner, direct.InvertedResidualStage{Conv: s.toInternal(), Activation: s.Activation.toInternal(), MixedPrecision: mixedPrecision})
	}
	if plan := direct.NewInvertedResidual(inner, addsResidual); plan != nil {
		return &InvertedResidual{plan}
	}
	return nil
}

// Pack copies the weights [O][C / Groups][KH][KW] and the bias [O] of a stage into the plan. Call
// it once for each stage.
func (r *InvertedResidual) Pack(p *Pool, stage int, w, b []float32) {
	r.plan.Pack(p.threadPool(), stage, w, b)
}

// Forward computes the block's output y from its input x for n examples. z is the residual input, if the
// block has one. All maps may be channel windows of wider maps. y must not overlap x or z.
func (r *InvertedResidual) Forward(p *Pool, n int, x, z, y Maps) {
	r.plan.Forward(p.threadPool(), n, x.toInternal(), z.toInternal(), y.toInternal())
}

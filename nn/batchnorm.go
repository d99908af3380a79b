package nn

import (
	"cmp"
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// BatchNorm normalises each channel to mean 0 and variance 1, then scales and
// shifts it (Ioffe and Szegedy, "Batch normalization", 2015). An activation
// that follows is fused with it.
//
// Training normalises each micro-batch by itself (ghost batch normalisation),
// so the result does not depend on which worker computes a micro-batch. With
// one micro-batch this is PyTorch's BatchNorm2d. Evaluations, and layers whose
// statistics are frozen, use the running mean and variance. Those are tensors
// with the role gradient.Statistic. Their elements in the gradient vector hold
// the sum of each micro-batch's statistics times its number of examples.
type BatchNorm struct {
	// Epsilon is added to the variance to avoid a division by zero. Zero means
	// 1e-5.
	Epsilon float32
	// Momentum is the weight of each training step's statistics in the running
	// mean and variance. Zero means 0.1.
	Momentum float32
	// NoScale omits the trained per-channel scale, so that the normalised
	// values are only shifted.
	NoScale bool
}

const defaultBatchNormMomentum = 0.1

func (l BatchNorm) String() string { return "BatchNorm" + formatOmittedPart(l.NoScale, "scale") }
func (BatchNorm) typeName() string { return "batchnorm" }

var batchNormSchema = newLayerSchema(BatchNorm{Epsilon: 0.01, Momentum: 0.3}, Shape{3, 3, 4}, "Batch normalisation of feature maps or flat vectors, with the statistics of each micro-batch.",
	epsilonAttribute(func(l *BatchNorm) *float32 { return &l.Epsilon }),
	floatAttribute("momentum", "above 0 and at most 1", func(v float32) bool { return v > 0 && v <= 1 }, func(l *BatchNorm) *float32 { return &l.Momentum }, "Momentum of the running mean and variance, as in PyTorch.").
		withDefault(func(l *BatchNorm) { l.Momentum = defaultBatchNormMomentum }),
	boolAttribute("scale", func(l *BatchNorm) *Off { return (*Off)(&l.NoScale) }, "Multiplies each channel by a trained factor."),
)

func (l BatchNorm) buildOp(b *opBuilder, in Shape) (operator, error) {
	if !(l.Momentum >= 0 && l.Momentum <= 1) {
		return nil, fmt.Errorf("a momentum of %v: want one above 0 and at most 1", l.Momentum)
	}
	measuring, err := buildBatchOrGroupNormOp(b, in, 0, l.Epsilon, !l.NoScale)
	if err != nil {
		return nil, err
	}
	momentum := cmp.Or(l.Momentum, defaultBatchNormMomentum)
	return &batchNormOp{
		batchOrGroupNormOp: measuring, runningStatsNormKernel: kernels.NewChannelwise(in.C, 1),
		runningMean: b.addRunningStatTensor("running_mean", 0, momentum, in.C), runningVar: b.addRunningStatTensor("running_var", 1, momentum, in.C),
	}, nil
}

// batchNormOp is the operator of a BatchNorm layer. In training it normalises
// with the statistics of each micro-batch. In evaluations, or if its statistics
// are frozen, it uses the running mean and variance.
type batchNormOp struct {
	*batchOrGroupNormOp
	runningMean, runningVar paramRange
	runningStatsNormKernel  *kernels.Channelwise
	gammaOverRunningStdDev  []float32
}

func (n *batchNormOp) usesBatchStats(r *runContext) bool { return r.training && !n.runningMean.frozen }

func (n *batchNormOp) prepareWeights(r *runContext) {
	if !n.usesBatchStats(r) {
		n.foldGammaWithRunningVar(r)
		n.runningStatsNormKernel.Set(n.runningMean.slice(r.params), n.gammaOverRunningStdDev, n.shift.slice(r.params))
	}
}

func (n *batchNormOp) foldGammaWithRunningVar(r *runContext) {
	n.gammaOverRunningStdDev = floats.Grown(n.gammaOverRunningStdDev, n.geometry.C)
	scale := n.scale.slice(r.params)
	for c, variance := range n.runningVar.slice(r.params) {
		factor := 1 / math.Sqrt(float64(variance)+float64(n.geometry.Epsilon))
		if scale != nil {
			factor *= float64(scale[c])
		}
		n.gammaOverRunningStdDev[c] = float32(factor)
	}
}

func (n *batchNormOp) fusedInputSink(r *runContext, x kernels.Maps) kernels.Sink {
	if n.usesBatchStats(r) {
		return n.batchOrGroupNormOp.fusedInputSink(r, x)
	}
	return kernels.Sink{Maps: x}
}

func (n *batchNormOp) forward(r *runContext, x, y kernels.Maps) {
	switch pixels := r.numExamples * n.geometry.Pixels; {
	case n.usesBatchStats(r):
		n.batchOrGroupNormOp.forward(r, x, y)
		// The backward pass may stop before it reaches this frozen layer, so
		// write the batch statistics in the forward pass.
		if n.shift.frozen {
			n.writeBatchStatsToGradBuffer(r)
		}
	case n.defersOutput:
		n.deferredOutput = n.runningStatsNormKernel.Output(pixels, n.activation, x)
	default:
		n.runningStatsNormKernel.Forward(r.pool, pixels, n.activation, x, n.shortcut, y)
	}
}

// writeBatchStatsToGradBuffer writes the micro-batches' means and variances into the
// gradient vector, at the positions of the running mean and variance. The
// update step computes the new running statistics from them.
func (n *batchNormOp) writeBatchStatsToGradBuffer(r *runContext) {
	n.kernelPlan.Statistics(n.runningVar.slice(r.params), r.paramGrad(n.runningMean), r.paramGrad(n.runningVar))
}

func (n *batchNormOp) fusedGradOutputSink(r *runContext, x, gy kernels.Maps) kernels.Sink {
	if n.usesBatchStats(r) {
		return n.batchOrGroupNormOp.fusedGradOutputSink(r, x, gy)
	}
	return kernels.Sink{Maps: gy}
}

func (n *batchNormOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	n.deferredGradInput = kernels.Source{Maps: gx}
	switch {
	case n.usesBatchStats(r):
		n.batchOrGroupNormOp.backward(r, x, y, gy, gx, accumulate)
		n.writeBatchStatsToGradBuffer(r)
	case n.shift.frozen:
		n.runningStatsNormKernel.Backward(r.pool, r.numExamples*n.geometry.Pixels, n.activation, x, n.shortcut, gy, gx, accumulate)
	default:
		n.kernelPlan.BackwardGiven(r.pool, r.microBatchOffsets, n.runningStatsNormKernel, n.runningVar.slice(r.params), n.activation, x, n.shortcut, gy, gx, accumulate)
		n.kernelPlan.Gradients(r.paramGrad(n.scale), r.paramGrad(n.shift))
	}
}

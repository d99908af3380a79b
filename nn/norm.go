package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// defaultNormEpsilon is the constant that normalisation layers add to the variance
// by default. It equals PyTorch's default.
const defaultNormEpsilon = 1e-5

// epsilonAttribute defines the job-file attribute "epsilon" of a normalisation
// layer: the positive constant that is added to the variance.
func epsilonAttribute[L Layer](field func(*L) *float32) attributeSchema[L] {
	return floatAttribute("epsilon", "above 0", func(v float32) bool { return v > 0 }, field, "Added to the variance.").withDefault(func(l *L) { *field(l) = defaultNormEpsilon })
}

// batchOrGroupNormOp computes a batch or group normalisation with the mean and variance of
// its current input. Its epilogue can add a residual shortcut and apply an
// activation.
type batchOrGroupNormOp struct {
	epilogue
	lazyOutputAndGradInput
	geometry   kernels.Norm
	kernelPlan *kernels.Normalisation
	// scale and shift locate the normalisation's trained per-channel
	// parameters. scale is empty if the layer has no scale.
	scale, shift paramRange
}

// buildBatchOrGroupNormOp returns a normalisation operator, and allocates its per-channel
// scale and shift. groups is the number of channel groups for group
// normalisation, or 0 for batch normalisation.
func buildBatchOrGroupNormOp(b *opBuilder, in Shape, groups int, epsilon float32, hasScale bool) (*batchOrGroupNormOp, error) {
	if !(epsilon >= 0) {
		return nil, fmt.Errorf("an epsilon of %v: want one above 0", epsilon)
	}
	s := kernels.Norm{C: in.C, Pixels: in.numPixels(), Groups: groups, Epsilon: cmp.Or(epsilon, defaultNormEpsilon)}
	n := &batchOrGroupNormOp{epilogue: epilogue{outputShape: in}, geometry: s, kernelPlan: kernels.NewNormalisation(s)}
	if hasScale {
		n.scale = b.addParamTensor("weight", gradient.Scale, initializer{constantOrSpread: 1}, in.C)
	}
	n.shift = b.addParamTensor("bias", gradient.Bias, initializer{}, in.C)
	return n, nil
}

func (n *batchOrGroupNormOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return n.kernelPlan.Bytes(microBatchOffsets), 0
}

func (n *batchOrGroupNormOp) fusedInputSink(r *runContext, x kernels.Maps) kernels.Sink {
	return n.kernelPlan.Input(r.effectiveMicroBatchOffsets(), x)
}

func (n *batchOrGroupNormOp) forward(r *runContext, x, y kernels.Maps) {
	scale, shift := n.scale.slice(r.params), n.shift.slice(r.params)
	if n.defersOutput {
		n.deferredOutput = n.kernelPlan.Output(r.pool, r.effectiveMicroBatchOffsets(), scale, shift, n.activation, x)
	} else {
		n.kernelPlan.Forward(r.pool, r.effectiveMicroBatchOffsets(), scale, shift, n.activation, x, n.shortcut, y)
	}
}

func (n *batchOrGroupNormOp) fusedGradOutputSink(_ *runContext, x, gy kernels.Maps) kernels.Sink {
	return n.kernelPlan.OutputGradient(n.activation, x, gy)
}

func (n *batchOrGroupNormOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	if n.defersGradInput {
		n.deferredGradInput = n.kernelPlan.InputGradient(r.pool, n.activation, x, n.shortcut, gy, gx)
	} else {
		n.kernelPlan.Backward(r.pool, n.activation, x, n.shortcut, gy, gx, accumulate)
	}
	n.kernelPlan.Gradients(r.paramGrad(n.scale), r.paramGrad(n.shift))
}

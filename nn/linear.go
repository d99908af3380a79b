package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// Linear is a fully connected layer with weights [Out][In]. Its input must be a
// flat vector. A ReLU that follows is fused with the layer.
type Linear struct {
	// Out is the number of outputs of the fully connected layer.
	Out    int
	NoBias bool
	// Init selects the fully connected layer's weight initialisation. The zero
	// value is Xavier.
	Init Init
}

func (l Linear) String() string {
	return fmt.Sprintf("Linear %d", l.Out) + formatOmittedPart(l.NoBias, "bias")
}
func (Linear) typeName() string { return "linear" }

var linearSchema = newLayerSchema(Linear{Out: 5}, Shape{7, 1, 1}, "Fully connected layer. Its input must be a flat vector.",
	channelCountAttribute("out", func(l *Linear) *int { return &l.Out }, "Number of outputs."),
	boolAttribute("bias", func(l *Linear) *Off { return (*Off)(&l.NoBias) }, "Adds a trained bias to each output."),
)

func (l Linear) buildOp(b *opBuilder, in Shape) (operator, error) {
	if in.H != 1 || in.W != 1 {
		return nil, fmt.Errorf("it takes a flat vector, not %v: put Flatten before it", in)
	}
	s := kernels.Linear{I: in.C, O: l.Out}
	if err := s.Check(); err != nil {
		return nil, err
	}
	weights, bias := l.Init.initializersFor(s.I, s.O)
	op := &linearOp{geometry: s, kernelPlan: kernels.NewFullyConnected(s), needsInputGrad: b.needsInputGrad}
	if l.NoBias {
		op.weights = b.addParamTensor("weight", gradient.Weight, weights, s.O, s.I)
	} else {
		op.weights = b.addLinearWeights(weights, s.O, s.I)
	}
	b.markSketchable()
	if !l.NoBias {
		op.bias = b.addParamTensor("bias", gradient.Bias, bias, s.O)
	}
	return op, nil
}

// linearOp is the operator of a fully connected layer. Its kernel plan holds
// the weights packed for GEMM.
type linearOp struct {
	geometry      kernels.Linear
	kernelPlan    *kernels.FullyConnected
	weights, bias paramRange
	// needsInputGrad is true if the fully connected layer's backward pass must
	// compute the input gradient.
	needsInputGrad bool
	// fusesReLU is true if the fully connected layer's kernel also applies the
	// ReLU that follows it.
	fusesReLU bool
	sketcher  weightSketcher
}

func (l *linearOp) outShape() Shape { return Shape{l.geometry.O, 1, 1} }

func (l *linearOp) fillSummaryInfo(i *Info) {
	i.Linear, i.MACs, i.Algorithm = &l.geometry, l.geometry.FLOPs()/2, "matrix product"
}

func (l *linearOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return l.kernelPlan.Bytes(microBatchOffsets[len(microBatchOffsets)-1]), 0
}

func (l *linearOp) traits() opTraits {
	if l.fusesReLU {
		return opTraits{outputNeededByBackward: backwardNeedsOutputSigns}
	}
	return opTraits{}
}

func (l *linearOp) prepareWeights(r *runContext) {
	l.kernelPlan.Pack(r.pool, l.weights.slice(r.params))
}

func (l *linearOp) sharePackedWeights(from weightPacker) {
	l.kernelPlan.Share(from.(*linearOp).kernelPlan)
}

func (l *linearOp) forward(r *runContext, x, y kernels.Maps) {
	l.kernelPlan.Forward(r.pool, r.numExamples, x.V, l.weights.slice(r.params), l.bias.slice(r.params), l.fusesReLU, y.V)
}

func (l *linearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	if l.fusesReLU {
		kernels.ReLUBackward(r.pool, r.numExamples, l.geometry.O, y, gy, gy)
	}
	switch p := r.grad.gradFactorLayoutOf(l.weights); {
	case p != nil:
		r.writePerExampleGradFactors(p, x, gy)
	case r.isSketched(l.weights):
		asConv := kernels.Conv{C: l.geometry.I, H: 1, W: 1, O: l.geometry.O, KH: 1, KW: 1, StrideH: 1, StrideW: 1}
		input, gradOutput := kernels.Maps{V: x.V, Pitch: asConv.C}, kernels.Maps{V: gy.V, Pitch: asConv.O}
		l.sketcher.write(r, sketchedLayer{asConv, true, l.weights, l.bias}, kernels.Source{Maps: input}, gradOutput)
	case !l.weights.frozen:
		l.kernelPlan.BackwardWeights(r.pool, x.V, gy.V, r.microBatchOffsets, r.paramGrad(l.weights), r.paramGrad(l.bias))
	}
	if l.needsInputGrad {
		l.kernelPlan.BackwardData(r.pool, r.numExamples, gy.V, l.weights.slice(r.params), gx.V)
	}
}

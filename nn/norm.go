package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// defaultEpsilon is what PyTorch's normalisations add to the variance.
const defaultEpsilon = 1e-5

// epsilonAttribute is the attribute of a normalisation that is added to the variance.
func epsilonAttribute[L Layer](field func(*L) *float32) attributeSchema[L] {
	return floatAttribute("epsilon", "above 0", func(v float32) bool { return v > 0 }, field, "Added to the variance.").withDefault(func(l *L) { *field(l) = defaultEpsilon })
}

// normOp normalises by statistics that it measures, with an epilogue.
type normOp struct {
	epilogue
	deferredResults
	geometry     kernels.Norm
	plan         *kernels.Normalisation
	scale, shift paramRange // scale is empty if there is none
}

// buildNormOp takes a normalisation's parameters. groups is that of kernels.Norm.
func buildNormOp(b *opBuilder, in Shape, groups int, epsilon float32, scaled bool) (*normOp, error) {
	if !(epsilon >= 0) {
		return nil, fmt.Errorf("an epsilon of %v: want one above 0", epsilon)
	}
	s := kernels.Norm{C: in.C, Pixels: in.numPixels(), Groups: groups, Epsilon: cmp.Or(epsilon, defaultEpsilon)}
	n := &normOp{epilogue: epilogue{shape: in}, geometry: s, plan: kernels.NewNormalisation(s)}
	if scaled {
		n.scale = b.addParam("weight", gradient.Scale, initializer{scale: 1}, in.C)
	}
	n.shift = b.addParam("bias", gradient.Bias, initializer{}, in.C)
	return n, nil
}

func (n *normOp) memoryBytes(cuts []int) (packed, activations int) { return n.plan.Bytes(cuts), 0 }

func (n *normOp) inputSink(r *runContext, x kernels.Maps) kernels.Sink {
	return n.plan.Input(r.effectiveMicroBatchCuts(), x)
}

func (n *normOp) forward(r *runContext, x, y kernels.Maps) {
	scale, shift := n.scale.slice(r.params), n.shift.slice(r.params)
	if n.defersOutput {
		n.lazyOutput = n.plan.Output(r.pool, r.effectiveMicroBatchCuts(), scale, shift, n.activation, x)
	} else {
		n.plan.Forward(r.pool, r.effectiveMicroBatchCuts(), scale, shift, n.activation, x, n.shortcut, y)
	}
}

func (n *normOp) gradOutputSink(_ *runContext, x, gy kernels.Maps) kernels.Sink {
	return n.plan.OutputGradient(n.activation, x, gy)
}

func (n *normOp) backward(r *runContext, x, _, gy, gx kernels.Maps, add bool) {
	if n.defersGradInput {
		n.lazyGradInput = n.plan.InputGradient(r.pool, n.activation, x, n.shortcut, gy, gx)
	} else {
		n.plan.Backward(r.pool, n.activation, x, n.shortcut, gy, gx, add)
	}
	n.plan.Gradients(r.paramGrad(n.scale), r.paramGrad(n.shift))
}

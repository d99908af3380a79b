package nn

import (
	"fmt"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Auxiliary is an auxiliary classifier, as in GoogLeNet (Szegedy et al., "Going
// deeper with convolutions", 2015, section 5). The layer passes its input on
// unchanged. During training it also feeds the input to a separate classifier,
// whose loss is multiplied by Weight and added to the network's loss.
type Auxiliary struct {
	// Chain holds the layers of the auxiliary classifier. It must have as many
	// outputs as the main network.
	Chain Chain
	// Weight multiplies the auxiliary classifier's loss. It must be greater
	// than 0.
	Weight float32
}

func (l Auxiliary) String() string  { return fmt.Sprintf("Auxiliary, weight %v", l.Weight) }
func (Auxiliary) typeName() string  { return "auxiliary" }
func (Auxiliary) isCompositeLayer() {}

func (l Auxiliary) withDefaultInit(i Init) Layer { return Auxiliary{l.Chain.Initialised(i), l.Weight} }

func (l Auxiliary) buildOp(b *opBuilder, in Shape) (operator, error) {
	if !(l.Weight > 0) || math.IsInf(float64(l.Weight), 0) {
		return nil, fmt.Errorf("layer %s (%s): want a finite weight above 0", b.layerName(), l)
	}
	inputNeedsGrad, field, first := b.needsInputGrad, b.receptiveField, len(b.layerSummaries)
	chain, err := l.Chain.buildChain(b, in)
	if err != nil {
		return nil, err
	}
	b.needsInputGrad, b.receptiveField = inputNeedsGrad, field
	for _, info := range b.layerSummaries[first:] {
		info.Auxiliary = true
	}
	a := &auxiliaryClassifierOp{layerName: b.layerName(), passThroughShape: in, classifier: chain, lossWeight: l.Weight}
	if _, a.computeLoss, err = buildLossOrDefault(b.options.Loss, a.classifier.lastOp()); err != nil {
		return nil, fmt.Errorf("layer %s (%s): %w", b.layerName(), l, err)
	}
	b.auxiliaryClassifierOps = append(b.auxiliaryClassifierOps, a)
	return a, nil
}

// auxiliaryClassifierOp is the operator of an auxiliary classifier. It runs both the
// classifier's forward and backward pass during the main network's backward
// pass, so an evaluation never computes the classifier.
type auxiliaryClassifierOp struct {
	layerName        string
	passThroughShape Shape
	classifier       *opChain
	lossWeight       float32
	computeLoss      lossFunc

	// logits holds the auxiliary classifier's outputs, and gradLogits the
	// gradient of the loss with respect to them. uploadedGradLogits is a device's copy of that.
	logits, gradLogits, uploadedGradLogits []float32
	exampleLosses                          []float64
}

// checkOutputShape returns an error unless the auxiliary classifier's output
// has the same shape as the main network's output.
func (a *auxiliaryClassifierOp) checkOutputShape(mainOutputShape Shape) error {
	if end := a.classifier.outShape(); end != mainOutputShape {
		return fmt.Errorf("the auxiliary classifier at layer %s ends in %v, the network in %v: they must be equal", a.layerName, end, mainOutputShape)
	}
	return nil
}

func (a *auxiliaryClassifierOp) outShape() Shape { return a.passThroughShape }
func (a *auxiliaryClassifierOp) traits() opTraits {
	return opTraits{outputAliasesInput: true, outputNeededByBackward: backwardNeedsOutputValues}
}

func (a *auxiliaryClassifierOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return 0, 2 * bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * a.classifier.outShape().Len()
}

func (a *auxiliaryClassifierOp) forward(r *runContext, x, y kernels.Maps) {
	if !startAtSameAddress(x, y) {
		r.copyMaps(a.passThroughShape, x, y)
	}
}

func (a *auxiliaryClassifierOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	wanted := gx.V != nil
	if wanted && !startAtSameAddress(gy, gx) {
		r.copyMaps(a.passThroughShape, gy, gx)
	}
	end := a.classifier.outShape()
	y := r.mapsInBuffer(&a.logits, end)
	a.classifier.forward(r, x, y)
	a.exampleLosses, a.gradLogits = floats.Grown(a.exampleLosses, r.numExamples), floats.GrownAligned(a.gradLogits, len(y.V))
	r.computeLoss(a.computeLoss, end.C, r.toCPUMemory(y.V), r.labels, a.exampleLosses, a.gradLogits)
	for i := range a.gradLogits {
		a.gradLogits[i] *= a.lossWeight
	}
	for i, l := range a.exampleLosses {
		r.exampleLosses[i] += float64(float64(a.lossWeight) * l)
	}
	g := kernels.Maps{V: r.toOperatorMemory(&a.uploadedGradLogits, a.gradLogits), Pitch: end.C}
	a.classifier.backward(r, x, y, g, gx, wanted)
}

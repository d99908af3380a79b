package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// RBF is an output layer of Euclidean radial basis functions, as in LeNet-5
// (LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", 1998, section II.B, equation 7). Output i is a
// penalty: the squared distance between the flat input vector and the centre,
// or code, of class i. The centres are constants unless Trainable is set.
type RBF struct {
	// Out is the number of classes, each of which has one RBF unit.
	Out int
	// Codes holds the centre of each class's RBF unit. Each centre is as long
	// as the layer's input.
	Codes [][]float32
	// Trainable makes the RBF centres trained weights [Out][In], whose initial
	// values are Codes.
	Trainable bool
}

func (l RBF) String() string { return fmt.Sprintf("RBF %d", l.Out) }
func (RBF) typeName() string { return "rbf" }

func (l RBF) buildOp(b *opBuilder, in Shape) (operator, error) {
	switch {
	case in.H != 1 || in.W != 1:
		return nil, fmt.Errorf("it takes a flat vector, not %v: put Flatten before it", in)
	case l.Out < 1 || len(l.Codes) != l.Out:
		return nil, fmt.Errorf("there are codes for %d classes, not for %d", len(l.Codes), l.Out)
	}
	r := &rbfOp{geometry: kernels.RBF{I: in.C, O: l.Out}, needsInputGrad: b.needsInputGrad}
	for i, code := range l.Codes {
		if len(code) != in.C {
			return nil, fmt.Errorf("the code of class %d has %d values: give the layer before it as many", i, len(code))
		}
		r.fixedCentres = append(r.fixedCentres, code...)
	}
	if l.Trainable {
		w := b.addParamTensor("weight", gradient.Weight, initializer{distribution: distPresetValues, presetValues: r.fixedCentres}, l.Out, in.C)
		r.trainableCentres = &w
	}
	return r, nil
}

// rbfOp is the operator of LeNet-5's output layer of radial basis functions,
// which compares its input with one centre for each class.
type rbfOp struct {
	geometry     kernels.RBF
	fixedCentres []float32
	// trainableCentres locates the RBF centres in the flat parameter vector. It
	// is nil if the centres are constants.
	trainableCentres *paramRange
	// needsInputGrad is true if the RBF layer's backward pass must compute the
	// input gradient.
	needsInputGrad bool
}

func (r *rbfOp) outShape() Shape  { return Shape{r.geometry.O, 1, 1} }
func (r *rbfOp) traits() opTraits { return opTraits{lowestOutputIsBest: true} }

func (r *rbfOp) fillSummaryInfo(i *Info) {
	if r.trainableCentres == nil {
		i.Fixed = len(r.fixedCentres)
	}
}

// currentCentres returns the RBF centres for the current pass: the trained
// parameters if the layer is trainable, and the constants otherwise.
func (r *rbfOp) currentCentres(run *runContext) []float32 {
	if r.trainableCentres != nil {
		return r.trainableCentres.slice(run.params)
	}
	return r.fixedCentres
}

func (r *rbfOp) forward(run *runContext, x, y kernels.Maps) {
	kernels.RBFForward(run.pool, r.geometry, run.numExamples, x.V, r.currentCentres(run), y.V)
}

func (r *rbfOp) backward(run *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if r.trainableCentres != nil {
		kernels.RBFBackwardWeights(run.pool, r.geometry, x.V, r.currentCentres(run), gy.V, run.microBatchOffsets, run.paramGrad(*r.trainableCentres))
	}
	if r.needsInputGrad {
		kernels.RBFBackwardData(run.pool, r.geometry, run.numExamples, x.V, r.currentCentres(run), gy.V, gx.V)
	}
}

package nn

import "convoy/kernels"

// ReLU is max(x, 0); its gradient at 0 is 0.
type ReLU struct{}

func (ReLU) String() string   { return "ReLU" }
func (ReLU) typeName() string { return "relu" }
func (ReLU) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedReLU}
}

var reluSchema = newLayerSchema(ReLU{}, Shape{2, 3, 4}, "ReLU activation: max(x, 0).")

func (ReLU) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &activationOp{in, kernels.ReLU, backwardNeedsOutputSigns, kernels.ReLUForward, kernels.ReLUBackward}, nil
}

// activationOp applies an element-wise activation whose derivative can be
// computed from its output, such as ReLU, sigmoid or tanh. So the operator can
// run in place.
type activationOp struct {
	shape    Shape
	function kernels.Activation
	// outputNeededByBackward says whether the activation's derivative needs the output's
	// values or only their signs.
	outputNeededByBackward backwardOutputNeed
	forwardKernel          func(p *kernels.Pool, pixels, c int, x, y kernels.Maps)
	backwardKernel         func(p *kernels.Pool, pixels, c int, y, gy, gx kernels.Maps)
}

func (e *activationOp) outShape() Shape { return e.shape }

func (e *activationOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canRunInPlace: true, outputNeededByBackward: e.outputNeededByBackward, keepsPositiveInputsPositive: e.outputNeededByBackward == backwardNeedsOutputSigns}
}

func (e *activationOp) forward(r *runContext, x, y kernels.Maps) {
	e.forwardKernel(r.pool, r.numExamples*e.shape.numPixels(), e.shape.C, x, y)
}

func (e *activationOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		e.backwardKernel(r.pool, r.numExamples*e.shape.numPixels(), e.shape.C, y, gy, gx)
	}
}

package onnx

import "convoy/nn"

// standardizedLinear is a batch normalisation without scale and shift, and then a product.
func (g *graph) standardizedLinear(l nn.StandardizedLinear, x value) value {
	x = g.vector(x)
	linear := g.withBias(g.parameter(), false)
	x = g.node("BatchNormalization", x, []string{g.filled(x.C, 1), g.filled(x.C, 0), g.parameter(), g.parameter()}, number("epsilon", defaultEpsilon))
	x = g.node("Gemm", x, linear, integer("transB", 1))
	x.C = l.Out
	return x
}

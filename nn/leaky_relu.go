package nn

import (
	"fmt"

	"convoy/kernels"
)

// LeakyReLU is x for x > 0, else Slope·x (Maas, Hannun and Ng, "Rectifier nonlinearities
// improve neural network acoustic models", 2013).
type LeakyReLU struct {
	// Slope is the factor by which LeakyReLU multiplies negative inputs. In job
	// files it defaults to 0.01.
	Slope float32
}

func (l LeakyReLU) String() string { return fmt.Sprintf("LeakyReLU %v", l.Slope) }
func (LeakyReLU) typeName() string { return "leaky_relu" }

var leakyReLUSchema = newLayerSchema(LeakyReLU{Slope: 0.2}, Shape{2, 3, 4}, "Leaky ReLU activation: x if it is positive, otherwise slope·x.",
	floatAttribute("slope", "from 0 to 1", func(v float32) bool { return v >= 0 && v <= 1 }, func(l *LeakyReLU) *float32 { return &l.Slope }, "Factor of negative values.").
		withDefault(func(l *LeakyReLU) { l.Slope = 0.01 }),
)

func (l LeakyReLU) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedLeaky, Slope: l.Slope}
}

func (l LeakyReLU) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}

package nn

import (
	"fmt"

	"convoy/kernels"
)

// Multiply is a layer that multiplies all input values by the constant Factor.
type Multiply struct{ Factor float32 }

func (l Multiply) String() string { return fmt.Sprintf("Multiply by %v", l.Factor) }
func (Multiply) typeName() string { return "multiply" }

var multiplySchema = newLayerSchema(Multiply{Factor: 0.3}, Shape{2, 3, 4}, "Multiplies by a constant.",
	floatAttribute("factor", "other than 0", func(v float32) bool { return v != 0 }, func(l *Multiply) *float32 { return &l.Factor }, "The constant."),
)

func (l Multiply) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, l.Factor, kernels.FusedActivation{}), nil
}

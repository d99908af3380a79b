package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// Offset is a layer that adds the constant Value to all input values.
type Offset struct{ Value float32 }

func (l Offset) String() string { return fmt.Sprintf("Offset by %v", l.Value) }
func (Offset) typeName() string { return "offset" }

var offsetSchema = newLayerSchema(Offset{Value: 0.3}, Shape{2, 3, 4}, "Adds a constant.",
	floatAttribute("value", "other than 0", func(v float32) bool { return v != 0 }, func(l *Offset) *float32 { return &l.Value }, "The constant."),
)

func (l Offset) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &addConstantOp{constantScaleOp: newConstantScaleOp(in, 1, kernels.FusedActivation{}), value: l.Value}, nil
}

// addConstantOp is the operator that adds one constant to all values. It reuses the
// kernel for per-channel affine transforms.
type addConstantOp struct {
	*constantScaleOp
	value float32
	// kernelConstantsLoaded is true once the kernel plan has received its per-channel
	// constants. They are set on first use, so that building a network does not
	// allocate them.
	kernelConstantsLoaded bool
}

func (o *addConstantOp) prepareWeights(*runContext) {
	if c := o.outputShape.C; !o.kernelConstantsLoaded {
		o.kernelPlan.Set(make([]float32, c), slices.Repeat([]float32{1}, c), slices.Repeat([]float32{o.value}, c))
		o.kernelConstantsLoaded = true
	}
}

package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// Offset adds a constant to all values.
type Offset struct{ Value float32 }

func (l Offset) String() string { return fmt.Sprintf("Offset by %v", l.Value) }
func (Offset) kind() string     { return "offset" }

var offsetForm = newForm(Offset{Value: 0.3}, Shape{2, 3, 4}, "Adds a constant.",
	number("value", "other than 0", func(v float32) bool { return v != 0 }, func(l *Offset) *float32 { return &l.Value }, "The constant."),
)

func (l Offset) bind(_ *binder, in Shape) (operator, error) {
	return &offset{channelwise: newChannelwise(in, 1, kernels.FusedActivation{}), value: l.Value}, nil
}

type offset struct {
	*channelwise
	value float32
	set   bool // the plan has its constants; binding allocates none
}

func (o *offset) pack(*run) {
	if c := o.shape.C; !o.set {
		o.plan.Set(make([]float32, c), slices.Repeat([]float32{1}, c), slices.Repeat([]float32{o.value}, c))
		o.set = true
	}
}

package nn

import "fmt"

// StochasticDepth sets all values of an example to 0 with probability Rate
// during training, and divides the other examples by 1 − Rate. At the end of a
// Residual's layers, it drops that branch (Huang et al., "Deep networks with
// stochastic depth", 2016). It is torchvision's StochasticDepth in mode "row",
// and timm's DropPath. Which examples are dropped depends only on the seed, the
// step, the example's position in the batch, and the layer's position in the
// network.
//
// If all earlier layers are frozen, StochasticDepth drops nothing. Like the
// frozen normalisations, it then works as in an evaluation, so a frozen
// backbone gives an image the same features in every step.
type StochasticDepth struct {
	// Rate is the probability that stochastic depth drops an example, in [0,
	// 1).
	Rate float32
}

func (l StochasticDepth) String() string { return fmt.Sprintf("StochasticDepth %v", l.Rate) }
func (StochasticDepth) typeName() string { return "stochastic_depth" }

var stochasticDepthSchema = newLayerSchema(StochasticDepth{Rate: 0.4}, Shape{5, 2, 3}, "Stochastic depth (DropPath): zeroes random examples during training, except after frozen layers. Put it last in a residual block's layers.",
	dropRateAttribute(func(l *StochasticDepth) *float32 { return &l.Rate }, "Probability that an example is dropped."),
)

func (l StochasticDepth) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := checkDropRate(l.Rate); err != nil {
		return nil, err
	}
	if frozen := b.numParams > 0 && !b.needsInputGrad; frozen {
		l.Rate = 0
	}
	return newStructuredDropoutOp(b, in, l.Rate, 1)
}

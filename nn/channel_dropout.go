package nn

import "fmt"

// ChannelDropout is Dropout of whole channels, PyTorch's Dropout2d (Tompson, Goroshin, Jain, LeCun and
// Bregler, "Efficient object localization using convolutional networks", 2015).
type ChannelDropout struct {
	// Rate is the probability that a channel is dropped, in [0, 1).
	Rate float32
}

func (l ChannelDropout) String() string { return fmt.Sprintf("ChannelDropout %v", l.Rate) }
func (ChannelDropout) typeName() string { return "channel_dropout" }

var channelDropoutSchema = newLayerSchema(ChannelDropout{Rate: 0.4}, Shape{5, 2, 3}, "Sets random channels to 0 during training, like nn.Dropout2d.",
	dropRateAttribute(func(l *ChannelDropout) *float32 { return &l.Rate }, "Probability that a channel is dropped."),
)

func (l ChannelDropout) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := checkDropRate(l.Rate); err != nil {
		return nil, err
	}
	return newStructuredDropoutOp(b, in, l.Rate, in.C)
}

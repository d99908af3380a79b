package nn

import "fmt"

// ChannelDropout is Dropout of whole channels, PyTorch's Dropout2d (Tompson, Goroshin, Jain, LeCun and
// Bregler, "Efficient object localization using convolutional networks", 2015).
type ChannelDropout struct {
	Rate float32 // from 0 to below 1
}

func (l ChannelDropout) String() string { return fmt.Sprintf("ChannelDropout %v", l.Rate) }
func (ChannelDropout) kind() string     { return "channel_dropout" }

var channelDropoutForm = newForm(ChannelDropout{Rate: 0.4}, Shape{5, 2, 3}, "Sets random channels to 0 during training, like nn.Dropout2d.",
	dropRate(func(l *ChannelDropout) *float32 { return &l.Rate }, "Probability that a channel is dropped."),
)

func (l ChannelDropout) bind(b *binder, in Shape) (operator, error) {
	if err := checkRate(l.Rate); err != nil {
		return nil, err
	}
	return newRandomFactors(b, in, l.Rate, in.C)
}

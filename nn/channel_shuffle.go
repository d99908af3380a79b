package nn

import (
	"fmt"

	"convoy/kernels"
)

// ChannelShuffle interleaves groups of channels: first comes the first channel of each group, then
// the second, and so on (Zhang, Zhou, Lin and Sun, "ShuffleNet", 2018).
type ChannelShuffle struct {
	Groups int // divides the channels
}

func (l ChannelShuffle) String() string { return fmt.Sprintf("ChannelShuffle, groups %d", l.Groups) }
func (ChannelShuffle) kind() string     { return "channel_shuffle" }

var channelShuffleForm = newForm(ChannelShuffle{Groups: 2}, Shape{6, 2, 3}, "Interleaves groups of channels, like nn.ChannelShuffle.",
	channels("groups", func(l *ChannelShuffle) *int { return &l.Groups }, "Number of groups."),
)

func (l ChannelShuffle) bind(_ *binder, in Shape) (operator, error) {
	return &shuffle{in, l.Groups}, checkGroups(in, l.Groups)
}

type shuffle struct {
	shape  Shape
	groups int
}

func (s *shuffle) out() Shape     { return s.shape }
func (s *shuffle) traits() traits { return traits{windows: true, inPlace: true} }

func (s *shuffle) forward(r *run, x, y kernels.Maps) {
	kernels.ShuffleChannels(r.pool, r.n*s.shape.pixels(), s.shape.C, s.groups, x, y)
}

func (s *shuffle) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		kernels.ShuffleChannels(r.pool, r.n*s.shape.pixels(), s.shape.C, s.shape.C/s.groups, gy, gx)
	}
}

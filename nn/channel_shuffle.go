package nn

import (
	"fmt"

	"convoy/kernels"
)

// ChannelShuffle interleaves groups of channels: first comes the first channel of each group, then
// the second, and so on (Zhang, Zhou, Lin and Sun, "ShuffleNet", 2018).
type ChannelShuffle struct {
	// Groups is the number of channel groups to interleave. It must divide the
	// number of channels.
	Groups int
}

func (l ChannelShuffle) String() string { return fmt.Sprintf("ChannelShuffle, groups %d", l.Groups) }
func (ChannelShuffle) typeName() string { return "channel_shuffle" }

var channelShuffleSchema = newLayerSchema(ChannelShuffle{Groups: 2}, Shape{6, 2, 3}, "Interleaves groups of channels, like nn.ChannelShuffle.",
	channelCountAttribute("groups", func(l *ChannelShuffle) *int { return &l.Groups }, "Number of groups."),
)

func (l ChannelShuffle) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &channelShuffleOp{in, l.Groups}, checkGroupsDivideChannels(in, l.Groups)
}

// channelShuffleOp is the operator that interleaves groups of channels, as in
// ShuffleNet. Its backward pass is the inverse shuffle.
type channelShuffleOp struct {
	shape  Shape
	groups int
}

func (s *channelShuffleOp) outShape() Shape { return s.shape }
func (s *channelShuffleOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canRunInPlace: true}
}

func (s *channelShuffleOp) forward(r *runContext, x, y kernels.Maps) {
	kernels.ShuffleChannels(r.pool, r.numExamples*s.shape.numPixels(), s.shape.C, s.groups, x, y)
}

func (s *channelShuffleOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		kernels.ShuffleChannels(r.pool, r.numExamples*s.shape.numPixels(), s.shape.C, s.shape.C/s.groups, gy, gx)
	}
}

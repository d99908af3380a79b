package nn

import "fmt"

// GroupNorm normalises each group of channels of each example to mean 0 and variance 1. Then
// it scales and shifts each channel (Wu and He, "Group normalization", 2018). It does not
// depend on the batch. An activation that follows is fused with it.
type GroupNorm struct {
	// Groups is the number of channel groups that are normalised separately. It
	// must divide the number of channels.
	Groups int
	// Epsilon is added to the variance to avoid a division by zero. Zero means
	// 1e-5.
	Epsilon float32
}

func (l GroupNorm) String() string { return fmt.Sprintf("GroupNorm, groups %d", l.Groups) }
func (GroupNorm) typeName() string { return "groupnorm" }

var groupNormSchema = newLayerSchema(GroupNorm{Groups: 2, Epsilon: 0.01}, Shape{6, 3, 2}, "Group normalisation: normalises each group of channels of each example.",
	channelCountAttribute("groups", func(l *GroupNorm) *int { return &l.Groups }, "Number of groups."),
	epsilonAttribute(func(l *GroupNorm) *float32 { return &l.Epsilon }),
)

func (l GroupNorm) buildOp(b *opBuilder, in Shape) (operator, error) {
	if err := checkGroupsDivideChannels(in, l.Groups); err != nil {
		return nil, err
	}
	return buildBatchOrGroupNormOp(b, in, l.Groups, l.Epsilon, true)
}

func checkGroupsDivideChannels(in Shape, groups int) error {
	if groups < 1 || in.C%groups != 0 {
		return fmt.Errorf("%d channels in %d groups: the groups must divide the channels", in.C, groups)
	}
	return nil
}

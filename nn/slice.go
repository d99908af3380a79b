package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// Slice is a layer that keeps the channels [Start, End), like x[:, start:end]
// in PyTorch.
type Slice struct {
	Start int
	// End is the index after the last channel to keep. Zero keeps all channels
	// from Start on.
	End int
}

func (l Slice) String() string {
	if l.End == 0 {
		return fmt.Sprintf("Slice %d:", l.Start)
	}
	return fmt.Sprintf("Slice %d:%d", l.Start, l.End)
}

func (Slice) typeName() string { return "slice" }

var sliceSchema = newLayerSchema(Slice{Start: 1, End: 4}, Shape{5, 2, 3}, "Keeps a range of channels, like x[:, start:end].",
	intAttribute("start", 0, maxChannels, func(l *Slice) *int { return &l.Start }, "The first channel, counted from 0.").withZeroDefault(),
	intAttribute("end", 0, maxChannels, func(l *Slice) *int { return &l.End }, "The channel after the last one. 0 keeps all remaining channels.").withZeroDefault(),
)

func (l Slice) buildOp(_ *opBuilder, in Shape) (operator, error) {
	end := cmp.Or(l.End, in.C)
	if l.Start < 0 || l.Start >= end || end > in.C {
		return nil, fmt.Errorf("want a start below the end, and an end of at most %d", in.C)
	}
	return &channelSliceOp{in, l.Start, end - l.Start}, nil
}

// channelSliceOp is the operator that copies a contiguous range of its input's
// channels to its output.
type channelSliceOp struct {
	inShape                   Shape
	firstChannel, numChannels int
}

func (s *channelSliceOp) outShape() Shape { return Shape{s.numChannels, s.inShape.H, s.inShape.W} }
func (s *channelSliceOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true}
}

func (s *channelSliceOp) forward(r *runContext, x, y kernels.Maps) {
	kernels.CopyMaps(r.pool, r.numExamples*s.inShape.numPixels(), s.numChannels, x.Window(s.firstChannel), y)
}

func (s *channelSliceOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	switch pixels := r.numExamples * s.inShape.numPixels(); {
	case gx.V == nil:
	case accumulate:
		kernels.AddMaps(r.pool, pixels, s.numChannels, gy, gx.Window(s.firstChannel))
	default:
		if s.numChannels < s.inShape.C {
			clear(gx.V[:pixels*s.inShape.C])
		}
		kernels.CopyMaps(r.pool, pixels, s.numChannels, gy, gx.Window(s.firstChannel))
	}
}

package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/pooling"
	"convoy/kernels/internal/split"
)

// poolingChannelsPerItem is how many channels a work-item computes. They share the arithmetic for the window's
// addresses, which would otherwise take longer than the accesses to memory.
const poolingChannelsPerItem = 4

func poolingConstants() map[string]any {
	return map[string]any{"CHANNELS_PER_ITEM": poolingChannelsPerItem, "MAX_K_BLOCK_SIZE": split.MaxKBlockSize}
}

// pooling.cl documents these arguments of its functions.
type (
	poolingAxis struct {
		inputs, outputs, stride divisor
		window, pad             int
	}
	poolingShape struct {
		rows, columns poolingAxis
		channels      int
		itemsPerPixel divisor
	}
	argmaxBuffer struct {
		bytes []uint8
		wide  bool
	}
)

func newPoolingShape(p kernels.Pool2D) poolingShape {
	return poolingShape{
		rows:     poolingAxis{newDivisor(p.H), newDivisor(p.OutH()), newDivisor(p.StrideH), p.KH, p.PadH},
		columns:  poolingAxis{newDivisor(p.W), newDivisor(p.OutW()), newDivisor(p.StrideW), p.KW, p.PadW},
		channels: p.C, itemsPerPixel: newDivisor(ceilDiv(p.C, poolingChannelsPerItem)),
	}
}

func (p poolingShape) forwardItems() int {
	return p.rows.outputs.value * p.columns.outputs.value * p.itemsPerPixel.value
}

func (p poolingShape) backwardItems() int {
	return p.rows.inputs.value * p.columns.inputs.value * p.itemsPerPixel.value
}

func newArgmaxBuffer(p kernels.Pool2D, arg []uint8) argmaxBuffer {
	return argmaxBuffer{arg, pooling.Shape(p).NeedsWideArgmax()}
}

// MaxPoolForward computes the maximum of each window of x for n examples. Unless arg is nil, it receives
// the positions of the maxima, and must begin at the start of an allocation.
func MaxPoolForward(s *Stream, p kernels.Pool2D, n int, x, y Maps, arg []uint8) {
	shape := newPoolingShape(p)
	s.forEach("pooling.maxPoolForward", n*shape.forwardItems(), shape, p.ReLU, x, y, newArgmaxBuffer(p, arg))
}

// MaxPoolBackward passes the gradient of each output to the input that was its maximum. With add, the
// result is added to gx.
func MaxPoolBackward(s *Stream, p kernels.Pool2D, n int, gy Maps, arg []uint8, gx Maps, add bool) {
	shape := newPoolingShape(p)
	s.forEach("pooling.maxPoolBackward", n*shape.backwardItems(), shape, gy, newArgmaxBuffer(p, arg), gx, add)
}

// AvgPoolForward computes the mean of each window of x for n examples.
func AvgPoolForward(s *Stream, p kernels.Pool2D, n int, x, y Maps) {
	shape := newPoolingShape(p)
	s.forEach("pooling.avgPoolForward", n*shape.forwardItems(), shape, p.CountPad, x, y)
}

// AvgPoolBackward spreads the gradient of each output evenly over its window. With add, the result is
// added to gx.
func AvgPoolBackward(s *Stream, p kernels.Pool2D, n int, gy, gx Maps, add bool) {
	shape := newPoolingShape(p)
	s.forEach("pooling.avgPoolBackward", n*shape.backwardItems(), shape, p.CountPad, gy, gx, add)
}

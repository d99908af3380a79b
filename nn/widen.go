package nn

import (
	"fmt"

	"convoy/kernels"
)

// Widen is a residual shortcut without parameters, option A of He et al., "Deep
// residual learning for image recognition", 2015. It keeps every Stride-th row
// and column, and pads the channels with zeros. Half of the zero channels,
// rounded down, come before the input's channels, and the rest come after.
type Widen struct {
	// Out is the number of output channels, including the added channels of
	// zeros.
	Out int
	// Stride subsamples the input, by keeping every Stride-th row and column.
	// Zero means 1.
	Stride int
}

func (l Widen) String() string {
	return fmt.Sprintf("Widen %d%s", l.Out, squareSides(l.Stride).formatUnlessDefault("stride", squareSides(1)))
}
func (Widen) typeName() string { return "widen" }

var widenSchema = newLayerSchema(Widen{Out: 5, Stride: 2}, Shape{2, 5, 4}, "A shortcut without parameters: skips rows and columns, and adds channels of zeros.",
	channelCountAttribute("out", func(l *Widen) *int { return &l.Out }, "Output channels."),
	intAttribute("stride", 1, maxKernelStrideOrPadSize, func(l *Widen) *int { return &l.Stride }, "Keeps every Nth row and column.").withDefault(func(l *Widen) { l.Stride = 1 }),
)

func (l Widen) buildOp(_ *opBuilder, in Shape) (operator, error) {
	if l.Out < in.C {
		return nil, fmt.Errorf("it cannot remove channels: give it at least %d", in.C)
	}
	s := AvgPool{Kernel: 1, Stride: l.Stride}.Geometry(in)
	return &zeroPadShortcutOp{avgPoolOp{s}, l.Out, (l.Out - in.C) / 2}, s.Check()
}

// zeroPadShortcutOp computes ResNet's parameter-free shortcut. It zeroes its output, and
// then copies the subsampled input into a range of the output's channels, by
// means of a strided 1×1 average pooling.
type zeroPadShortcutOp struct {
	avgPoolOp
	outChannels, numLeadingZeroChannels int
}

func (w *zeroPadShortcutOp) outShape() Shape {
	return Shape{w.outChannels, w.geometry.OutH(), w.geometry.OutW()}
}
func (w *zeroPadShortcutOp) traits() opTraits { return opTraits{canAccumulateGradInput: true} }

func (w *zeroPadShortcutOp) forward(r *runContext, x, y kernels.Maps) {
	clear(y.V[:r.numExamples*w.outShape().Len()])
	w.avgPoolOp.forward(r, x, y.Window(w.numLeadingZeroChannels))
}

func (w *zeroPadShortcutOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	w.avgPoolOp.backward(r, x, y, gy.Window(w.numLeadingZeroChannels), gx, accumulate)
}

package gpu

import (
	"slices"

	"convoy/kernels"
)

// channelCoefficients holds the per-channel coefficients of y = activation((x − mean)·scale + shift + z). The
// input gradient is g·scale + (x − mean)·inputGradSlope + inputGradOffset, where g is the gradient of the
// activation's input. Each array is a device slice, or nil for zeros.
type channelCoefficients struct {
	mean, scale, shift, inputGradSlope, inputGradOffset []float32
	// spanStride is the number of channels if each pixelSpan has its own coefficients, and otherwise 0.
	spanStride int
}

// backwardOperands are the feature maps of a backward pass with channelCoefficients. gz receives the gradient
// of the activation's input. gx receives the gradient of x, which is added to it with add. z, gz and gx may
// be empty.
type backwardOperands struct {
	activation       kernels.FusedActivation
	x, z, gy, gz, gx Maps
	add              bool
}

// newBackwardOperands returns the operands of a backward pass that leaves the gradient of z in gy. It omits
// the accesses to memory that would change no result.
func newBackwardOperands(a kernels.FusedActivation, x, z, gy, gx Maps, add bool) backwardOperands {
	o := backwardOperands{activation: a, x: x, gy: gy, gx: gx, add: add}
	if a.Kind != kernels.FusedIdentity {
		o.z = z
		if overwritten := addressOf(gx.V) == addressOf(gy.V) && !add; !overwritten {
			o.gz = gy
		}
	}
	return o
}

// A Channelwise computes y = activation(FMA(x − mean[c], scale[c], shift[c]) + z), like kernels.Channelwise.
type Channelwise struct {
	channels     int
	initialScale float32
	// meanScaleShift is a device slice with these three vectors. It is nil until the plan is first used.
	meanScaleShift []float32
}

// NewChannelwise returns the plan for c channels, with mean and shift 0 and the same scale for all channels.
func NewChannelwise(c int, scale float32) *Channelwise {
	return &Channelwise{channels: c, initialScale: scale}
}

// Set uploads the mean, scale and shift of each channel from the CPU's memory.
func (w *Channelwise) Set(s *Stream, mean, scale, shift []float32) {
	Store(s, &w.meanScaleShift, slices.Concat(mean, scale, shift))
}

func (w *Channelwise) coefficients(s *Stream) channelCoefficients {
	c := w.channels
	if w.meanScaleShift == nil {
		zeros := make([]float32, c)
		w.Set(s, zeros, slices.Repeat([]float32{w.initialScale}, c), zeros)
	}
	return channelCoefficients{mean: w.meanScaleShift[:c], scale: w.meanScaleShift[c : 2*c], shift: w.meanScaleShift[2*c : 3*c]}
}

// Forward computes y. The residual input z may be empty. y may be the same memory as x.
func (w *Channelwise) Forward(s *Stream, pixels int, a kernels.FusedActivation, x, z, y Maps) {
	layoutsOfPixels(s, pixels, w.channels).forEachColumn(s, "channelwise.forward", w.coefficients(s), a, x, z, y)
}

// Backward overwrites the output gradient gy with the gradient of z. Unless gx is empty, it writes the
// gradient of x to gx, or with add it adds the gradient to gx. gx may be the same memory as gy.
func (w *Channelwise) Backward(s *Stream, pixels int, a kernels.FusedActivation, x, z, gy, gx Maps, add bool) {
	if o := newBackwardOperands(a, x, z, gy, gx, add); o.gz.V != nil || o.gx.V != nil {
		layoutsOfPixels(s, pixels, w.channels).forEachColumn(s, "channelwise.backward", w.coefficients(s), o)
	}
}

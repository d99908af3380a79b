package nn

import (
	"cmp"
	"fmt"

	"convoy/kernels"
)

// SqueezeExcite multiplies each channel by a factor from 0 to 1, which it
// computes from the means of all channels of the example (Hu, Shen and Sun,
// "Squeeze-and-excitation networks", 2018):
//
//	y = x · gate(fc2(activation(fc1(mean(x)))))
//
// fc1 and fc2 are 1×1 convolutions with biases, named as in torchvision. timm
// calls them conv_reduce and conv_expand. A following residual addition and
// activation are fused with the layer.
type SqueezeExcite struct {
	// Hidden is the number of channels in the squeeze-and-excitation
	// bottleneck, the output of fc1.
	Hidden int
	// SiLU selects SiLU instead of ReLU as the activation in the
	// squeeze-and-excitation bottleneck, as in EfficientNet.
	SiLU bool
	// Hard selects HardSigmoid instead of Sigmoid as the squeeze-and-excitation
	// gate, as in MobileNetV3.
	Hard bool
	// Init selects the weight initialisation of the two 1×1 convolutions. The
	// zero value is Xavier.
	Init Init

	// FC1 and FC2 are the layer names of the two 1×1 convolutions. Empty
	// strings mean "fc1" and "fc2".
	FC1, FC2 string
}

func (l SqueezeExcite) String() string {
	activation, gate := l.activationAndGate()
	return fmt.Sprintf("SqueezeExcite %d, %v, %v", l.Hidden, activation, gate)
}

func (SqueezeExcite) typeName() string  { return "squeeze_excite" }
func (SqueezeExcite) isCompositeLayer() {}

var squeezeExciteSchema = newLayerSchema(SqueezeExcite{Hidden: 2, SiLU: true}, Shape{5, 2, 3}, "Squeeze-and-excitation: scales each channel by sigmoid(fc2(relu(fc1(means of the channels)))).",
	channelCountAttribute("hidden", func(l *SqueezeExcite) *int { return &l.Hidden }, "Outputs of fc1."),
	boolAttribute("silu", func(l *SqueezeExcite) *bool { return &l.SiLU }, "Uses silu instead of relu."),
	boolAttribute("hard", func(l *SqueezeExcite) *bool { return &l.Hard }, "Uses hard_sigmoid instead of sigmoid."),
)

func (l SqueezeExcite) withDefaultInit(i Init) Layer {
	l.Init = cmp.Or(l.Init, i)
	return l
}

func (l SqueezeExcite) activationAndGate() (activation, gate Layer) {
	activation, gate = ReLU{}, Sigmoid{}
	if l.SiLU {
		activation = SiLU{}
	}
	if l.Hard {
		gate = HardSigmoid{}
	}
	return activation, gate
}

// Excitation returns the layers that turn the channel means into the
// per-channel scale factors: fc1, the activation, fc2 and the gate. channels is
// the number of input channels.
func (l SqueezeExcite) Excitation(channels int) Chain {
	activation, gate := l.activationAndGate()
	return Chain{
		Named{cmp.Or(l.FC1, "fc1"), Conv{Out: l.Hidden, Kernel: 1, Init: l.Init}},
		Named{"activation", activation},
		Named{cmp.Or(l.FC2, "fc2"), Conv{Out: channels, Kernel: 1, Init: l.Init}},
		Named{"gate", gate},
	}
}

func (l SqueezeExcite) buildOp(b *opBuilder, in Shape) (operator, error) {
	if l.Hidden < 1 {
		return nil, fmt.Errorf("layer %s (%s), input %v: %d hidden channels: want at least 1", b.layerName(), l, in, l.Hidden)
	}
	b.receptiveField = b.receptiveField.afterKernel(Sides{in.H, in.W}, squareSides(1))
	excitation, err := l.Excitation(in.C).buildChain(b, Shape{in.C, 1, 1})
	if err != nil {
		return nil, err
	}
	b.addToSummary(l, Info{Out: in})
	return newSqueezeExciteOp(in, excitation), nil
}

func newSqueezeExciteOp(in Shape, excitation *opChain) *squeezeExciteOp {
	return &squeezeExciteOp{epilogue: epilogue{outputShape: in}, kernelPlan: kernels.NewGate(in.C, in.numPixels()), excitation: excitation}
}

// squeezeExciteOp is the operator of a squeeze-and-excitation block. It
// averages each channel over the image, computes a scale from those means with
// a small network, and multiplies each channel by its scale.
type squeezeExciteOp struct {
	epilogue
	lazyOutputAndGradInput
	fusedPredecessor
	kernelPlan *kernels.Gate
	excitation *opChain

	// These buffers hold each channel's mean and scale factor, and their
	// gradients, for every example of the current pass: [N][C].
	channelMeans, channelScales, gradChannelMeans, gradChannelScales []float32
}

// perChannelMaps returns 1×1 feature maps that are backed by buffer, with one
// value for each channel of each example.
func (s *squeezeExciteOp) perChannelMaps(r *runContext, buffer *[]float32) kernels.Maps {
	return r.mapsInBuffer(buffer, s.excitation.outShape())
}

func (s *squeezeExciteOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	n := microBatchOffsets[len(microBatchOffsets)-1]
	return s.kernelPlan.Bytes(n), 4 * bytesPerFloat * n * s.outputShape.C
}

func (s *squeezeExciteOp) forward(r *runContext, x, y kernels.Maps) {
	means, factors := s.perChannelMaps(r, &s.channelMeans), s.perChannelMaps(r, &s.channelScales)
	s.kernelPlan.Means(r.pool, x, means.V)
	s.excitation.forward(r, means, factors)
	if s.defersOutput {
		s.deferredOutput = s.kernelPlan.Output(factors.V, s.activation, x)
	} else {
		s.kernelPlan.Forward(r.pool, factors.V, s.activation, x, s.shortcut, y)
	}
}

func (s *squeezeExciteOp) fusedGradOutputSink(r *runContext, x, gy kernels.Maps) kernels.Sink {
	return s.kernelPlan.OutputGradient(s.perChannelMaps(r, &s.channelScales).V, s.activation, x, gy)
}

func (s *squeezeExciteOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	means, factors := s.perChannelMaps(r, &s.channelMeans), s.perChannelMaps(r, &s.channelScales)
	gmeans, gfactors := s.perChannelMaps(r, &s.gradChannelMeans), s.perChannelMaps(r, &s.gradChannelScales)
	s.kernelPlan.BackwardFactors(r.pool, factors.V, s.activation, x, s.shortcut, gy, gfactors.V)
	s.excitation.backward(r, means, factors, gfactors, gmeans, false)
	if gx.V != nil && s.excitation.needsInputGrad {
		kernels.Divide(gmeans.V, gmeans.V, float32(s.outputShape.numPixels()))
		s.kernelPlan.BackwardData(r.pool, factors.V, gmeans.V, gy, s.gradInputSink(r, gx), accumulate)
	}
}

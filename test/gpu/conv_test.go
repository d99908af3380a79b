package gpu

import (
	"testing"

	"convoy/nn"
)

// stem is a first convolution that is too wide for the kernels of LeNet, which run only on the CPU.
var stem = nn.Conv{Out: 32, Kernel: 3, Stride: 2, Pad: 1}

// plainNet has direct and Winograd convolutions, and a fully connected layer whose gradient is sent as factors.
var plainNet = netCase{name: "plain", in: nn.Shape{C: 3, H: 15, W: 14}, layers: nn.Chain{
	stem,
	nn.ReLU{},
	nn.Conv{Out: 17, Kernel: 3, Pad: 1},
	nn.ReLU{},
	nn.MaxPool{Kernel: 2},
	nn.Flatten{},
	nn.Linear{Out: 400},
	nn.ReLU{},
	nn.Dropout{Rate: 0.5},
	nn.Linear{Out: 5},
}}

func TestConvolutionalNetworks(t *testing.T) {
	in, head := nn.Shape{C: 3, H: 9, W: 8}, nn.Chain{nn.GlobalAvgPool{}, nn.Linear{Out: 4}}
	pointwise := nn.Conv{Out: 32, Kernel: 1}
	residual := nn.Residual{Layers: nn.Chain{pointwise, nn.GELU{}, pointwise}}
	auxiliary := nn.Auxiliary{Weight: 0.3, Chain: nn.Chain{nn.Flatten{}, nn.Linear{Out: 4}}}
	denseLayer := nn.Block{Layers: nn.Chain{nn.BatchNorm{}, nn.ReLU{}, nn.Conv{Out: 5, Kernel: 3, Pad: 1}}}
	compareCases(t,
		plainNet,
		netCase{name: "frozen", in: plainNet.in, layers: plainNet.layers, freeze: []string{"0", "6"}},
		netCase{name: "direct only", in: plainNet.in, layers: plainNet.layers, options: nn.Options{Direct: true}},
		netCase{name: "branches", in: in, layers: nn.Chain{stem, nn.Inception{Conv1: 3, Reduce3: 4, Conv3: 5, Reduce5: 2, Conv5: 3, Proj: 2}, auxiliary, head}},
		netCase{name: "shortcuts", in: in, layers: nn.Chain{stem, residual, nn.Residual{Layers: nn.Chain{stem}, Shortcut: nn.Chain{nn.Conv{Out: 32, Kernel: 1, Stride: 2}}}, nn.ReLU{}, head}},
		netCase{name: "dense block", in: in, layers: nn.Chain{stem, nn.DenseBlock{Layers: nn.Chain{denseLayer, denseLayer}}, nn.BatchNorm{}, head}},
		netCase{name: "groups", in: in, layers: nn.Chain{stem, nn.Conv{Out: 32, Kernel: 3, Pad: 1, Groups: 32}, nn.Conv{Out: 8, Kernel: 2, Groups: 4}, head}},
		netCase{name: "kernel as large as the input", in: nn.Shape{C: 3, H: 6, W: 6}, layers: nn.Chain{stem, nn.Conv{Out: 7, Kernel: 3}, nn.ReLU{}, nn.Conv{Out: 4, Kernel: 1}}},
		netCase{name: "pooling before a 1×1 convolution", in: in, layers: nn.Chain{stem, nn.Conv{Out: 6, Kernel: 1, NoBias: true}, nn.AvgPool{Kernel: 2}, head}},
		netCase{name: "int16", in: in, layers: nn.Chain{stem, residual, residual, head}, options: nn.Options{Int16: true}, freeze: []string{"0", "1"}},
	)
}

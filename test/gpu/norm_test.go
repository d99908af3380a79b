package gpu

import (
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

// withClassifier returns the layers, followed by a fully connected layer.
func withClassifier(layers ...nn.Layer) nn.Chain {
	return append(layers, nn.Flatten{}, nn.Linear{Out: 4})
}

// normalisedBlocks has batch normalisations with and without an activation, a shortcut and an accumulated
// input gradient. The first computes no input gradient.
var normalisedBlocks = withClassifier(
	nn.BatchNorm{}, nn.Conv{Out: 6, Kernel: 1}, nn.BatchNorm{NoScale: true}, nn.HardSwish{},
	nn.Residual{Layers: nn.Chain{nn.BatchNorm{}, nn.ReLU{}, nn.Conv{Out: 6, Kernel: 1}, nn.BatchNorm{}}}, nn.ReLU{},
	nn.Residual{Layers: nn.Chain{nn.BatchNorm{}}}, nn.SiLU{},
	nn.Residual{Layers: nn.Chain{nn.Conv{Out: 8, Kernel: 1}, nn.BatchNorm{}}, Shortcut: nn.Chain{nn.Conv{Out: 8, Kernel: 1}, nn.BatchNorm{}}}, nn.ReLU6{},
)

var smallMaps = nn.Shape{C: 5, H: 4, W: 3}

func TestNormalisationLayersMatchTheCPU(t *testing.T) {
	scaled := withClassifier(nn.LayerScale{Initial: 1}, nn.Residual{Layers: nn.Chain{nn.Tanh{}, nn.LayerScale{Initial: 0.5}}}, nn.GELU{})
	compareCases(t,
		netCase{name: "batch normalisation", in: smallMaps, layers: normalisedBlocks},
		netCase{name: "frozen first layers", in: smallMaps, layers: normalisedBlocks, freeze: []string{"..2"}},
		netCase{name: "frozen inner layers", in: smallMaps, layers: normalisedBlocks, freeze: []string{"2", "4", "6"}},
		netCase{name: "flat vectors", in: nn.Shape{C: 7, H: 1, W: 1}, layers: nn.Chain{nn.Linear{Out: 6}, nn.BatchNorm{}, nn.Linear{Out: 3}}},
		netCase{name: "group normalisation", in: nn.Shape{C: 6, H: 3, W: 3}, layers: withClassifier(
			nn.GroupNorm{Groups: 3}, nn.LeakyReLU{Slope: 0.1}, nn.Residual{Layers: nn.Chain{nn.GroupNorm{Groups: 1}}}, nn.ReLU{},
		)},
		netCase{name: "layer scale", in: smallMaps, layers: scaled},
		netCase{name: "frozen layer scale", in: smallMaps, layers: scaled, freeze: []string{"1"}},
	)
}

func TestPartlyFrozenBatchNormMatchesTheCPU(t *testing.T) {
	driver := gputest.Open(t)
	for name, roles := range map[string][]gradient.Role{"statistics": {gradient.Statistic}, "scale and shift": {gradient.Scale, gradient.Bias}} {
		t.Run(name, func(t *testing.T) {
			net := netCase{in: smallMaps, layers: normalisedBlocks}.build(t)
			layout, isBatchNorm := net.Layout(), map[string]bool{}
			for _, tensor := range layout {
				if tensor.Role == gradient.Statistic {
					isBatchNorm[tensor.Layer()] = true
				}
			}
			for i, tensor := range layout {
				layout[i].Frozen = isBatchNorm[tensor.Layer()] && slices.Contains(roles, tensor.Role)
			}
			net, err := net.WithLayout(layout)
			if err != nil {
				t.Fatal(err)
			}
			compareWithCPU(t, net, driver)
		})
	}
}

package gpu

import (
	"testing"

	"convoy/nn"
)

func TestActivationsDropoutAndGatesMatchTheCPU(t *testing.T) {
	gated := withClassifier(
		nn.BatchNorm{}, nn.SqueezeExcite{Hidden: 3, Hard: true}, nn.HardSwish{},
		nn.Residual{Layers: nn.Chain{nn.SqueezeExcite{Hidden: 2, SiLU: true}}}, nn.ReLU{},
	)
	compareCases(t,
		netCase{name: "activations", in: smallMaps, layers: withClassifier(
			nn.BatchNorm{}, nn.Tanh{}, nn.GELU{Tanh: true}, nn.ScaledTanh{}, nn.ReLU{}, nn.Residual{Layers: nn.Chain{nn.Sigmoid{}}}, nn.HardSigmoid{},
		)},
		netCase{name: "dropout", in: smallMaps, layers: withClassifier(
			nn.Dropout{Rate: 0.1}, nn.BatchNorm{}, nn.Dropout{Rate: 0.3}, nn.ChannelDropout{Rate: 0.3},
			nn.Residual{Layers: nn.Chain{nn.BatchNorm{}, nn.StochasticDepth{Rate: 0.4}}}, nn.ReLU{},
		)},
		netCase{name: "squeeze-and-excitation", in: smallMaps, layers: gated},
		netCase{name: "frozen before the gates", in: smallMaps, layers: gated, freeze: []string{"0"}},
	)
}

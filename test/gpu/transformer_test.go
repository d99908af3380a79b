package gpu

import (
	"testing"

	"convoy/nn"
)

func TestTransformerLayersMatchTheCPU(t *testing.T) {
	tokens := nn.Chain{nn.LayerNorm{}, nn.PositionEmbedding{Side: 3}, nn.LayerNorm{Epsilon: 1e-6}, nn.TokenPool{}}
	compareCases(t,
		netCase{name: "tokens", in: nn.Shape{C: 20, H: 4, W: 2}, layers: tokens},
		netCase{name: "one patch", in: nn.Shape{C: 5, H: 1, W: 1}, layers: tokens},
		netCase{name: "frozen embedding", in: nn.Shape{C: 20, H: 4, W: 2}, layers: tokens, freeze: []string{"1"}},
	)
}

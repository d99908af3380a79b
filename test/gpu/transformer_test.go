package gpu

import (
	"math/rand/v2"
	"testing"

	"convoy/kernels"
	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

// tinyVisionTransformer has DINOv2's layers, with one block.
func tinyVisionTransformer() nn.Chain {
	const width = 20
	return nn.Chain{
		nn.Named{Name: "patches", Layer: nn.Conv{Out: width, Kernel: 4, Stride: 4}},
		nn.Named{Name: "embeddings", Layer: nn.PositionEmbedding{Side: 4}},
		nn.Named{Name: "attention", Layer: nn.Residual{Layers: nn.Chain{nn.LayerNorm{}, nn.Attention{Heads: 2}}}},
		nn.Residual{Layers: nn.Chain{nn.LayerNorm{}, nn.Conv{Out: 2 * width, Kernel: 1, Matrix: true}, nn.GELU{}, nn.Conv{Out: width, Kernel: 1, Matrix: true}}},
		nn.Named{Name: "norm", Layer: nn.LayerNorm{Epsilon: 1e-6}},
		nn.TokenPool{},
		nn.Named{Name: "classifier", Layer: nn.StandardizedLinear{Out: 5}},
	}
}

func TestTransformerLayersMatchTheCPU(t *testing.T) {
	image, layers := nn.Shape{C: 3, H: 12, W: 8}, tinyVisionTransformer()
	compareCases(t,
		netCase{name: "fine-tuning", in: image, layers: layers},
		netCase{name: "one patch", in: nn.Shape{C: 5, H: 1, W: 1}, layers: nn.Chain{nn.LayerNorm{}, nn.PositionEmbedding{Side: 3}, nn.TokenPool{}}},
		netCase{name: "frozen first layers", in: image, layers: layers, freeze: []string{"..attention"}},
		netCase{name: "frozen inner layers", in: image, layers: layers, freeze: []string{"embeddings", "attention", "norm", "classifier"}},
		netCase{name: "linear probe", in: image, layers: layers, freeze: []string{"..norm"}},
	)
}

// In the first step the inputs' means are still 0, and the layer keeps its variances.
func TestFirstInputStatisticsMatchTheCPU(t *testing.T) {
	net := netCase{in: nn.Shape{C: 7, H: 1, W: 1}, layers: nn.Chain{nn.StandardizedLinear{Out: 3}}}.build(t)
	params, batch := make([]float32, net.NumParams()), randomBatch(net, []int{0, 2, 2, 3, 6}, rand.New(rand.NewPCG(1, 2)))
	net.Init(1, params)
	pool := kernels.NewPool(1)
	defer pool.Close()
	gradientOf := func(net *nn.Net) []result {
		grad := make([]float32, net.NumParams())
		net.NewPass(pool).Gradient(params, batch, grad)
		return []result{{"gradient", grad}}
	}
	assertSameResults(t, gradientOf(net.On(nn.NewGPU(gputest.Open(t)), func(note string) { t.Error(note) })), gradientOf(net))
}

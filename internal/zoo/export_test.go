package zoo

import (
	"slices"

	"convoy/internal/test/golden"
	"convoy/nn"
)

// GoldenResNet is a golden case's network of two blocks.
func GoldenResNet(c golden.Case) nn.Chain {
	first, _ := basicBlockMainBranch(16, 1)
	second, out := basicBlockMainBranch(32, 2)
	var shortcut nn.Chain
	if c.Has("param.layer.0.conv3.weight") {
		first, _ = bottleneckBlockMainBranch(16, 1)
		second, out = bottleneckBlockMainBranch(16, 2)
		shortcut = projectionShortcut(out, 1)
	}
	return nn.Chain{
		convBatchNorm(1, samePaddedConvNoBias(16, 3, 1)),
		nn.ReLU{},
		named("layer.0", withReLU(nn.Residual{Layers: first, Shortcut: shortcut})),
		named("layer.1", withReLU(nn.Residual{Layers: second, Shortcut: projectionShortcut(out, 2)})),
		resNetHead(10),
	}
}

// SmallConvNeXt is the network of test/bench/torch/golden_convnext.py.
func SmallConvNeXt() nn.Chain {
	return convNeXtConfig{firstStageChannels: 9, blocksPerStage: []int{1, 1}, storesPointwiseConvAsLinear: true}.layers(4)
}

// SmallDINOv2 is the network of test/bench/torch/golden_tokens.py. It has few positions, and
// Transformers' classifier.
func SmallDINOv2() nn.Chain {
	layers := dinoV2Config{embedDim: 12, numHeads: 2, numBlocks: 2}.layers(4)
	layers[1], layers[len(layers)-1] = named("embeddings", nn.PositionEmbedding{Side: 5}), named("classifier", nn.Linear{Out: 4})
	return layers
}

// OtherLayers has the layers without a golden case of their own. test/bench/torch/golden_layers.py
// has the same network.
func OtherLayers() nn.Chain {
	codes := slices.Repeat([][]float32{make([]float32, 5)}, 4) // the case has their values
	return nn.Chain{
		named("whiten", nn.Whiten{Kernel: 2}),
		named("conv", nn.Conv{Out: 6, Kernel: 3, Pad: 1}),
		named("norm", nn.GroupNorm{Groups: 3}),
		nn.Multiply{Factor: 4},
		nn.ReLU6{},
		named("sums", nn.Subsample{}),
		named("layer1", nn.DenseBlock{Layers: nn.Chain{nn.Conv{Out: 2, Kernel: 3, Pad: 1}, nn.Conv{Out: 2, Kernel: 1}}}),
		named("layer2", nn.Residual{Layers: nn.Chain{nn.Conv{Out: 20, Kernel: 3, Stride: 2, Pad: 1}}, Shortcut: nn.Chain{nn.Widen{Out: 20, Stride: 2}}}),
		named("maxima", nn.Subsample{Max: true}),
		nn.Tanh{},
		named("layer3", nn.Auxiliary{Chain: nn.Chain{nn.Flatten{}, nn.Linear{Out: 4}}, Weight: 0.3}),
		nn.Flatten{},
		named("linear", nn.Linear{Out: 5}),
		named("rbf", nn.RBF{Out: 4, Codes: codes, Trainable: true}),
	}
}

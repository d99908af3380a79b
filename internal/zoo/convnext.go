package zoo

import (
	"fmt"

	"convoy/nn"
)

// These are the ConvNeXt models (Liu, Mao, Wu, Feichtenhofer, Darrell and Xie,
// "A ConvNet for the 2020s", 2022): timm's smallest variant, Atto, and
// ConvNeXt-T from table 9 of the paper. Their layer names and initial weights
// follow timm.
var (
	convNeXtAtto = convNeXtConfig{firstStageChannels: 40, blocksPerStage: []int{2, 2, 6, 2}, maxDropPathRate: 0.1}.model("atto", "timm")
	convNeXtTiny = convNeXtConfig{firstStageChannels: 96, blocksPerStage: []int{3, 3, 9, 3}, maxDropPathRate: 0.1, storesPointwiseConvAsLinear: true}.model("tiny", "timm and torchvision")
)

// A convNeXtConfig holds the architecture settings that differ between the
// sizes of ConvNeXt.
type convNeXtConfig struct {
	// firstStageChannels is the number of channels in ConvNeXt's first stage.
	// Each later stage doubles the channels and halves the resolution.
	firstStageChannels int
	blocksPerStage     []int
	// maxDropPathRate is the stochastic depth rate of the last block. The rate
	// rises linearly from 0 in the first block.
	maxDropPathRate float32
	// storesPointwiseConvAsLinear is true if timm stores this variant's 1×1
	// convolutions as fully connected layers, with two-dimensional weights.
	storesPointwiseConvAsLinear bool
}

func (c convNeXtConfig) model(variantName, sourceLibraries string) Model {
	names := torchvisionConvNeXtNames()
	names.Timm = "convnext_" + variantName
	return Model{
		Name:     "convnext-" + variantName,
		Doc:      fmt.Sprintf("ConvNeXt (2022) with %d blocks, as in %s; 224×224 images", c.numBlocks(), sourceLibraries),
		Defaults: Defaults{LR: 0.02, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "dataset"},
		Input:    imageNetInputShape,
		Names:    names,
		Layers:   c.layers,
	}
}

func (c convNeXtConfig) numBlocks() (n int) {
	for _, depth := range c.blocksPerStage {
		n += depth
	}
	return n
}

var layerNormEps1e6 = nn.LayerNorm{Epsilon: 1e-6}

func (c convNeXtConfig) layers(classes int) nn.Chain {
	var stages nn.Chain
	before := 0 // number of ConvNeXt blocks built so far, which sets the stochastic depth rate
	for s, depth := range c.blocksPerStage {
		var downsample, blocks nn.Chain
		if s > 0 {
			downsample = nn.Chain{named("downsample", sequential(layerNormEps1e6, nn.Conv{Out: c.firstStageChannels << s, Kernel: 2, Stride: 2}))}
		}
		for range depth {
			blocks = append(blocks, c.block(c.firstStageChannels<<s, c.maxDropPathRate*float32(before)/float32(c.numBlocks()-1)))
			before++
		}
		stages = append(stages, sequential(downsample, named("blocks", sequential(blocks))))
	}
	return nn.Chain{
		named("stem", sequential(nn.Conv{Out: c.firstStageChannels, Kernel: 4, Stride: 4}, layerNormEps1e6)),
		named("stages", sequential(stages)),
		named("head", sequential(timmGlobalAvgPool, named("norm", layerNormEps1e6), named("fc", nn.Linear{Out: classes}))),
	}.Initialised(nn.Gaussian(0.02, 0))
}

// block returns one ConvNeXt residual block, as on the right of figure 4 in the
// paper: a 7×7 depthwise convolution, layer normalisation, an MLP and a layer
// scale.
func (c convNeXtConfig) block(width int, dropPathRate float32) nn.Residual {
	layers := nn.Chain{
		named("conv_dw", nn.Conv{Out: width, Kernel: 7, Pad: 3, Groups: width}),
		named("norm", layerNormEps1e6),
		named("mlp.fc1", nn.Conv{Out: 4 * width, Kernel: 1, Matrix: c.storesPointwiseConvAsLinear}),
		named("mlp.act", nn.GELU{}),
		named("mlp.fc2", nn.Conv{Out: width, Kernel: 1, Matrix: c.storesPointwiseConvAsLinear}),
		named("scale", nn.LayerScale{OfBlock: true}),
	}
	if dropPathRate > 0 {
		layers = append(layers, named("drop_path", nn.StochasticDepth{Rate: dropPathRate}))
	}
	return nn.Residual{Layers: layers}
}

// torchvisionConvNeXtNames returns the rules that convert torchvision's
// ConvNeXt layer names to timm's. torchvision numbers the stages and the
// downsampling layers between them in one alternating sequence.
func torchvisionConvNeXtNames() Names {
	renames := []Rename{
		{`(^|\.)features\.0\.`, "${1}stem."},
		{`\.block\.0$`, ".conv_dw"},
		{`\.block\.2$`, ".norm"},
		{`\.block\.3$`, ".mlp.fc1"},
		{`\.block\.5$`, ".mlp.fc2"},
		{`(^|\.)classifier\.0$`, "${1}head.norm"},
		{`(^|\.)classifier\.2$`, "${1}head.fc"},
	}
	for i := 1; i < 8; i++ {
		part := []string{"downsample", "blocks"}[i%2]
		renames = append(renames, Rename{fmt.Sprintf(`(^|\.)features\.%d\.`, i), fmt.Sprintf("${1}stages.%d.%s.", i/2, part)})
	}
	return Names{Marker: `(^|\.)features\.1\.0\.block\.5$`, Renames: renames}
}

package zoo

import (
	"fmt"

	"convoy/nn"
)

// These are the DINOv2 vision transformers ViT-S/14 and ViT-B/14, from table 17
// of Oquab et al., "DINOv2: learning robust visual features without
// supervision", 2023. Their layer names and initial weights follow
// Dinov2ForImageClassification in Hugging Face Transformers.
var (
	dinoV2Small = dinoV2Config{embedDim: 384, numHeads: 6, numBlocks: 12}.model("small", Pin{
		Repository: "facebook/dinov2-small", Commit: "ed25f3a31f01632728cabb09d1542f84ab7b0056", Licence: "apache-2.0",
		SHA256: "ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1", Input: dinoV2Input,
	})
	dinoV2Base = dinoV2Config{embedDim: 768, numHeads: 12, numBlocks: 12}.model("base", Pin{
		Repository: "facebook/dinov2-base", Commit: "f9e44c814b77203eaa57a6bdbbd535f21ede1415", Licence: "apache-2.0",
		SHA256: "d73036b56966966d07975d696bde331762f37297e2f095de8cea0040c3aa0841", Input: dinoV2Input,
	})
)

// A dinoV2Config holds the dimensions of one size of the DINOv2 vision
// transformer.
type dinoV2Config struct{ embedDim, numHeads, numBlocks int }

const (
	// dinoPatchSize is the side of DINOv2's square image patches, in pixels.
	dinoPatchSize = 14
	// dinoPositionGridSide is the side of DINOv2's grid of position embeddings, in patches. The embeddings
	// were trained on images of 518×518 pixels.
	dinoPositionGridSide = 518 / 14
)

func (d dinoV2Config) model(variantName string, pin Pin) Model {
	return Model{
		Name:     "dinov2-" + variantName,
		Doc:      fmt.Sprintf("DINOv2 (2023), a vision transformer with %d channels, as in Transformers; 224×224 images", d.embedDim),
		Defaults: Defaults{LR: 0.02, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "dataset"},
		Input:    imageNetInputShape,
		Patch:    dinoPatchSize,
		Names:    transformersDINOv2Names,
		Layers:   d.layers,
		Probe:    true,
	}.withPretrainedWeights("", fmt.Sprintf("dinov2 (width %d, %d blocks, %d heads)", d.embedDim, d.numBlocks, d.numHeads), pin)
}

// transformersDINOv2Names converts two kinds of DINOv2 layer names from Hugging
// Face Transformers on import: those of a network with a classifier, which have
// the prefix "dinov2.", and those of a Transformers 5 state_dict, whose
// attention layers are named differently than in the published files.
var transformersDINOv2Names = Names{Backbone: "dinov2.", Marker: `encoder\.layer\.0\.layer_scale1$`, Renames: []Rename{
	{`(^|\.)dinov2\.`, "$1"},
	{`\.q_proj$`, ".attention.query"},
	{`\.k_proj$`, ".attention.key"},
	{`\.v_proj$`, ".attention.value"},
	{`\.o_proj$`, ".output.dense"},
}}

func (d dinoV2Config) layers(classes int) nn.Chain {
	var blocks nn.Chain
	for i := range d.numBlocks {
		blocks = append(blocks, named(fmt.Sprintf("encoder.layer.%d", i), d.transformerBlock()))
	}
	return nn.Chain{
		named("embeddings.patch_embeddings.projection", nn.Conv{Out: d.embedDim, Kernel: dinoPatchSize, Stride: dinoPatchSize}),
		named("embeddings", nn.PositionEmbedding{Side: dinoPositionGridSide}),
		blocks,
		named("layernorm", layerNormEps1e6),
		named("pool", nn.TokenPool{}),
		named("classifier", nn.StandardizedLinear{Out: classes}),
	}.Initialised(nn.Gaussian(0.02, 0))
}

// transformerBlock returns one pre-norm transformer encoder block, with a
// LayerScale in each residual branch. It implements equations 2 and 3 of
// Dosovitskiy et al., "An image is worth 16x16 words", 2021.
func (d dinoV2Config) transformerBlock() nn.Chain {
	scale := nn.LayerScale{Initial: 1, Tensor: "lambda1"}
	return nn.Chain{
		nn.Residual{Layers: nn.Chain{
			named("norm1", layerNormEps1e6),
			named("attention", nn.Attention{Heads: d.numHeads}),
			named("layer_scale1", scale),
		}},
		nn.Residual{Layers: nn.Chain{
			named("norm2", layerNormEps1e6),
			named("mlp.fc1", nn.Conv{Out: 4 * d.embedDim, Kernel: 1, Matrix: true}),
			named("mlp.activation", nn.GELU{}),
			named("mlp.fc2", nn.Conv{Out: d.embedDim, Kernel: 1, Matrix: true}),
			named("layer_scale2", scale),
		}},
	}
}

// DINOv2FreezeAllButLastTwoBlocks is the value of the job-file key model.freeze that freezes
// all layers of a DINOv2 model before its last two transformer blocks.
const DINOv2FreezeAllButLastTwoBlocks = "..encoder.layer.9"

package zoo

import (
	"fmt"

	"convoy/nn"
)

// DINOv2 (Oquab et al., "DINOv2: learning robust visual features without supervision", 2023): the
// vision transformers ViT-S/14 and ViT-B/14 of table 17. Names and initial weights are those of
// Transformers' Dinov2ForImageClassification.
var (
	dinoV2Small = dinoV2{width: 384, heads: 6, blocks: 12}.model("small", Pin{
		Repository: "facebook/dinov2-small", Commit: "ed25f3a31f01632728cabb09d1542f84ab7b0056", Licence: "apache-2.0",
		SHA256: "ae1e99fcefd534ed978cdeb8326f08030c96e28b7a81ffcbc98a857c84d14be1",
	})
	dinoV2Base = dinoV2{width: 768, heads: 12, blocks: 12}.model("base", Pin{
		Repository: "facebook/dinov2-base", Commit: "f9e44c814b77203eaa57a6bdbbd535f21ede1415", Licence: "apache-2.0",
		SHA256: "d73036b56966966d07975d696bde331762f37297e2f095de8cea0040c3aa0841",
	})
)

type dinoV2 struct{ width, heads, blocks int }

// A patch has a side of dinoPatch pixels. The positions were trained on images of 518 pixels.
const dinoPatch, dinoSide = 14, 518 / 14

func (d dinoV2) model(size string, pin Pin) Model {
	return Model{
		Name:     "dinov2-" + size,
		Doc:      fmt.Sprintf("DINOv2 (2023), a vision transformer with %d channels, as in Transformers; 224×224 images", d.width),
		Defaults: Defaults{LR: 0.02, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "dataset"},
		Input:    imageNet,
		Patch:    dinoPatch,
		Names:    transformersDINOv2,
		Layers:   d.layers,
		Probe:    true,
	}.published("", fmt.Sprintf("dinov2 (width %d, %d blocks, %d heads)", d.width, d.blocks, d.heads), pin)
}

// transformersDINOv2 reads a network with a classifier, and the state_dict of Transformers 5, whose
// attention has other names than in its files.
var transformersDINOv2 = Names{Backbone: "dinov2.", Marker: `encoder\.layer\.0\.layer_scale1$`, Renames: []Rename{
	{`(^|\.)dinov2\.`, "$1"},
	{`\.q_proj$`, ".attention.query"},
	{`\.k_proj$`, ".attention.key"},
	{`\.v_proj$`, ".attention.value"},
	{`\.o_proj$`, ".output.dense"},
}}

func (d dinoV2) layers(classes int) nn.Chain {
	var blocks nn.Chain
	for i := range d.blocks {
		blocks = append(blocks, named(fmt.Sprintf("encoder.layer.%d", i), d.block()))
	}
	return nn.Chain{
		named("embeddings.patch_embeddings.projection", nn.Conv{Out: d.width, Kernel: dinoPatch, Stride: dinoPatch}),
		named("embeddings", nn.PositionEmbedding{Side: dinoSide}),
		blocks,
		named("layernorm", layerNorm),
		named("pool", nn.TokenPool{}),
		named("classifier", nn.StandardizedLinear{Out: classes}),
	}.Initialised(nn.Gaussian(0.02, 0))
}

// block is equations 2 and 3 of Dosovitskiy et al., "An image is worth 16x16 words", 2021, with
// layer scales.
func (d dinoV2) block() nn.Chain {
	scale := nn.LayerScale{Initial: 1, Tensor: "lambda1"}
	return nn.Chain{
		nn.Residual{Layers: nn.Chain{
			named("norm1", layerNorm),
			named("attention", nn.Attention{Heads: d.heads}),
			named("layer_scale1", scale),
		}},
		nn.Residual{Layers: nn.Chain{
			named("norm2", layerNorm),
			named("mlp.fc1", nn.Conv{Out: 4 * d.width, Kernel: 1, Matrix: true}),
			named("mlp.activation", nn.GELU{}),
			named("mlp.fc2", nn.Conv{Out: d.width, Kernel: 1, Matrix: true}),
			named("layer_scale2", scale),
		}},
	}
}

// BeforeLastBlocks freezes all of a DINOv2 model but its last two blocks.
const BeforeLastBlocks = "..encoder.layer.9"

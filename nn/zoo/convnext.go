package zoo

import (
	"fmt"

	"convoy/nn"
)

// ConvNeXt (Liu, Mao, Wu, Feichtenhofer, Darrell and Xie, "A ConvNet for the 2020s", 2022):
// ConvNeXt-T of table 9, and timm's smallest form. Names and initial weights are timm's.
var (
	convNeXtAtto = convNeXt{width: 40, depths: []int{2, 2, 6, 2}, drop: 0.1}.model("atto", "timm")
	convNeXtTiny = convNeXt{width: 96, depths: []int{3, 3, 9, 3}, drop: 0.1, matrices: true}.model("tiny", "timm and torchvision")
)

type convNeXt struct {
	width    int     // of the first stage; each later one doubles it and halves the maps
	depths   []int   // blocks of each stage
	drop     float32 // the stochastic depth of the last block; it rises evenly from 0
	matrices bool    // timm writes the 1×1 convolutions as fully connected layers
}

func (c convNeXt) model(size, programs string) Model {
	names := torchvisionConvNeXt()
	names.Timm = "convnext_" + size
	return Model{
		Name:     "convnext-" + size,
		Doc:      fmt.Sprintf("ConvNeXt (2022) with %d blocks, as in %s; 224×224 images", c.blocks(), programs),
		Defaults: Defaults{LR: 0.02, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "dataset"},
		Input:    imageNet,
		Names:    names,
		Layers:   c.layers,
	}
}

func (c convNeXt) blocks() (n int) {
	for _, depth := range c.depths {
		n += depth
	}
	return n
}

var layerNorm = nn.LayerNorm{Epsilon: 1e-6}

func (c convNeXt) layers(classes int) nn.Chain {
	var stages nn.Chain
	before := 0 // blocks
	for s, depth := range c.depths {
		var downsample, blocks nn.Chain
		if s > 0 {
			downsample = nn.Chain{named("downsample", block(layerNorm, nn.Conv{Out: c.width << s, Kernel: 2, Stride: 2}))}
		}
		for range depth {
			blocks = append(blocks, c.block(c.width<<s, c.drop*float32(before)/float32(c.blocks()-1)))
			before++
		}
		stages = append(stages, block(downsample, named("blocks", block(blocks))))
	}
	return nn.Chain{
		named("stem", block(nn.Conv{Out: c.width, Kernel: 4, Stride: 4}, layerNorm)),
		named("stages", block(stages)),
		named("head", block(globalPool, named("norm", layerNorm), named("fc", nn.Linear{Out: classes}))),
	}.Initialised(nn.Gaussian(0.02, 0))
}

// block is the right block of figure 4.
func (c convNeXt) block(width int, drop float32) nn.Residual {
	layers := nn.Chain{
		named("conv_dw", nn.Conv{Out: width, Kernel: 7, Pad: 3, Groups: width}),
		named("norm", layerNorm),
		named("mlp.fc1", nn.Conv{Out: 4 * width, Kernel: 1, Matrix: c.matrices}),
		named("mlp.act", nn.GELU{}),
		named("mlp.fc2", nn.Conv{Out: width, Kernel: 1, Matrix: c.matrices}),
		named("scale", nn.LayerScale{OfBlock: true}),
	}
	if drop > 0 {
		layers = append(layers, named("drop_path", nn.StochasticDepth{Rate: drop}))
	}
	return nn.Residual{Layers: layers}
}

// torchvisionConvNeXt has torchvision's names. It numbers stages and the layers between them in turn.
func torchvisionConvNeXt() Names {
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

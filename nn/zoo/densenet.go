package zoo

import (
	"fmt"

	"convoy/nn"
)

// growth is the number of channels that each layer of a dense block adds.
const growth = 32

// DenseNet-121 (Huang, Liu, van der Maaten and Weinberger, "Densely connected convolutional
// networks", 2017, table 1). Names and initial weights are torchvision's.
var denseNet121 = Model{
	Name:     "densenet121",
	Doc:      "DenseNet (2017) with 121 layers, as in torchvision; 224×224 images",
	Defaults: batchNormalised(0.1, 20),
	Input:    imageNet,
	Names:    Names{Timm: "densenet121", Renames: []Rename{{`(denselayer\d+\.(?:norm|conv))\.([12])$`, "$1$2"}}}, // in the published weights
	Layers: func(classes int) nn.Chain {
		return nn.Chain{
			named("features", block(
				named("conv0", conv(64, 7, 2)), activated("0"), named("pool0", stemPool),
				named("denseblock1", denseBlock(6)), named("transition1", transition(128)),
				named("denseblock2", denseBlock(12)), named("transition2", transition(256)),
				named("denseblock3", denseBlock(24)), named("transition3", transition(512)),
				named("denseblock4", denseBlock(16)), activated("5"),
			)),
			named("avgpool", nn.GlobalAvgPool{}),
			named("classifier", nn.Linear{Out: classes, Init: nn.Uniform}),
		}.Initialised(nn.He)
	},
}

// activated is a normalisation and a ReLU, whose names end in number.
func activated(number string) nn.Chain {
	return nn.Chain{named("norm"+number, nn.BatchNorm{}), named("relu"+number, nn.ReLU{})}
}

func denseBlock(layers int) (d nn.DenseBlock) {
	for i := range layers {
		d.Layers = append(d.Layers, named(fmt.Sprint("denselayer", i+1), block(
			activated("1"), named("conv1", conv(4*growth, 1, 1)),
			activated("2"), named("conv2", conv(growth, 3, 1)),
		)))
	}
	return d
}

func transition(out int) nn.Block {
	return block(activated(""), named("conv", conv(out, 1, 1)), named("pool", nn.AvgPool{Kernel: 2}))
}

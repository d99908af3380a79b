package zoo

import (
	"fmt"

	"convoy/nn"
)

// denseNetGrowthRate is the number of channels that each layer of a DenseNet
// dense block adds.
const denseNetGrowthRate = 32

// denseNet121 is DenseNet-121 (Huang, Liu, van der Maaten and Weinberger,
// "Densely connected convolutional networks", 2017, table 1). Its layer names
// and initial weights follow torchvision.
var denseNet121 = Model{
	Name:     "densenet121",
	Doc:      "DenseNet (2017) with 121 layers, as in torchvision; 224×224 images",
	Defaults: batchNormDefaults(0.1, 20),
	Input:    imageNetInputShape,
	// The published DenseNet weights have layer names such as norm.1, which
	// this rule converts to norm1.
	Names: Names{Timm: "densenet121", Renames: []Rename{{`(denselayer\d+\.(?:norm|conv))\.([12])$`, "$1$2"}}},
	Layers: func(classes int) nn.Chain {
		return nn.Chain{
			named("features", sequential(
				named("conv0", samePaddedConvNoBias(64, 7, 2)), batchNormReLU("0"), named("pool0", resNetStemMaxPool),
				named("denseblock1", denseBlock(6)), named("transition1", denseNetTransition(128)),
				named("denseblock2", denseBlock(12)), named("transition2", denseNetTransition(256)),
				named("denseblock3", denseBlock(24)), named("transition3", denseNetTransition(512)),
				named("denseblock4", denseBlock(16)), batchNormReLU("5"),
			)),
			named("avgpool", nn.GlobalAvgPool{}),
			named("classifier", nn.Linear{Out: classes, Init: nn.Uniform}),
		}.Initialised(nn.He)
	},
}

// batchNormReLU returns a batch normalisation and a ReLU, named "norm" and
// "relu" followed by nameSuffix.
func batchNormReLU(nameSuffix string) nn.Chain {
	return nn.Chain{named("norm"+nameSuffix, nn.BatchNorm{}), named("relu"+nameSuffix, nn.ReLU{})}
}

func denseBlock(numLayers int) (d nn.DenseBlock) {
	for i := range numLayers {
		d.Layers = append(d.Layers, named(fmt.Sprint("denselayer", i+1), sequential(
			batchNormReLU("1"), named("conv1", samePaddedConvNoBias(4*denseNetGrowthRate, 1, 1)),
			batchNormReLU("2"), named("conv2", samePaddedConvNoBias(denseNetGrowthRate, 3, 1)),
		)))
	}
	return d
}

func denseNetTransition(outChannels int) nn.Block {
	return sequential(batchNormReLU(""), named("conv", samePaddedConvNoBias(outChannels, 1, 1)), named("pool", nn.AvgPool{Kernel: 2}))
}

package zoo

import (
	"fmt"
	"math"

	"convoy/nn"
)

// mobileNetV2 is MobileNetV2 (Sandler, Howard, Zhu, Zhmoginov and Chen,
// "MobileNetV2: inverted residuals and linear bottlenecks", 2018). Its layer
// names and initial weights follow torchvision.
var mobileNetV2 = Model{
	Name:     "mobilenet-v2",
	Doc:      "MobileNetV2 (2018) with depthwise convolutions, as in torchvision; 224×224 images",
	Defaults: batchNormDefaults(0.1, 20),
	Input:    imageNetInputShape,
	Pretrained: Pin{
		Repository: "timm/mobilenetv2_100.ra_in1k", Commit: "5afa12513b048c79b9147a5d210e9bdc50035481", Licence: "apache-2.0",
		SHA256: "55ea4fb3a96010b933710ebf44fc965b070d5cd054d3f35e44f2d1320b4a714e", Input: imageNetInput,
	},
	Scales: Scales{Features: 14, SmallFeatures: 57, Sensitivity: 2.6},
	// These rules turn timm's MobileNetV2 layer names into numbered names
	// that sort in execution order.
	Names: Names{Timm: "mobilenetv2_100", ToTimm: mobileNetV2ToTimmRenames(), First: "conv_stem", Order: []Rename{
		{`^(conv_stem|bn1)$`, "0"},
		{`^(conv_head|bn2)$`, "2"},
		{`^(blocks\.0\.0\.conv)_pw$`, "${1}3"},
		{`\.conv_pw$`, ".conv1"},
		{`\.conv_dw$`, ".conv2"},
		// MobileNetV2 has no squeeze-and-excitation layers. These two rules
		// order the weights of its successors, such as MobileNetV3.
		{`\.se\.conv_reduce$`, ".conv2.1"},
		{`\.se\.conv_expand$`, ".conv2.2"},
		{`\.conv_pwl$`, ".conv3"},
		{`^blocks\.`, "1."},
	}},
	Layers: func(classes int) nn.Chain {
		features, in := nn.Chain{convBatchNormReLU6(samePaddedConvNoBias(32, 3, 2))}, 32
		for _, row := range mobileNetV2Stages {
			features = append(features, sequential(invertedResidualLayers(in, row.expansionRatio, row.outChannels, row.stride)))
			in = row.outChannels
			for range row.numBlocks - 1 {
				features = append(features, nn.Residual{Layers: invertedResidualLayers(in, row.expansionRatio, in, 1)})
			}
		}
		return nn.Chain{
			named("features", sequential(features, convBatchNormReLU6(samePaddedConvNoBias(1280, 1, 1)))),
			named("avgpool", nn.GlobalAvgPool{}),
			named("classifier", sequential(nn.Dropout{Rate: 0.2}, nn.Linear{Out: classes, Init: nn.Gaussian(0.01, 0)})),
		}.Initialised(nn.HeFanOut)
	},
}

// mobileNetV2Stages lists MobileNetV2's stages of inverted residual blocks, as
// in table 2 of the paper.
var mobileNetV2Stages = []struct{ expansionRatio, outChannels, numBlocks, stride int }{
	{1, 16, 1, 1},
	{6, 24, 2, 2},
	{6, 32, 3, 2},
	{6, 64, 4, 2},
	{6, 96, 3, 1},
	{6, 160, 3, 2},
	{6, 320, 1, 1},
}

// mobileNetV2ToTimmRenames returns the rules that convert torchvision's
// MobileNetV2 layer names to timm's, which number the blocks by stage. The
// first block has separate rules, because it is the only one without an
// expansion convolution.
func mobileNetV2ToTimmRenames() []Rename {
	renames, n := []Rename{{`^features\.0\.0$`, "conv_stem"}, {`^features\.0\.1$`, "bn1"}, {`^classifier\.1$`, "classifier"}}, 1
	for stage, row := range mobileNetV2Stages {
		for i := range row.numBlocks {
			renames, n = append(renames, Rename{fmt.Sprintf(`^features\.%d\.conv\.`, n), fmt.Sprintf("blocks.%d.%d:", stage, i)}), n+1
		}
	}
	return append(renames, []Rename{
		{`^features\.\d+\.0$`, "conv_head"},
		{`^features\.\d+\.1$`, "bn2"},
		{`^(blocks\.0\.0):0\.0$`, "$1.conv_dw"},
		{`^(blocks\.0\.0):1$`, "$1.conv_pw"},
		{`^(blocks\.0\.0):2$`, "$1.bn2"},
		{`:0\.0$`, ".conv_pw"},
		{`:0\.1$`, ".bn1"},
		{`:1\.0$`, ".conv_dw"},
		{`:1\.1$`, ".bn2"},
		{`:2$`, ".conv_pwl"},
		{`:3$`, ".bn3"},
	}...)
}

// convBatchNormReLU6 returns the convolution c followed by batch normalisation
// and ReLU6.
func convBatchNormReLU6(c nn.Conv) nn.Block { return sequential(c, nn.BatchNorm{}, nn.ReLU6{}) }

// invertedResidualLayers returns the layers of MobileNetV2's inverted residual
// block (table 1 of the paper), without the skip connection: a 1×1 expansion, a
// depthwise convolution, and a 1×1 projection without an activation.
func invertedResidualLayers(inChannels, expansion, outChannels, stride int) nn.Chain {
	var expand nn.Chain
	if expansion > 1 {
		expand = nn.Chain{convBatchNormReLU6(samePaddedConvNoBias(inChannels*expansion, 1, 1))}
	}
	depthwise := depthwiseConv(inChannels*expansion, 3, stride)
	return nn.Chain{named("conv", sequential(expand, convBatchNormReLU6(depthwise), samePaddedConvNoBias(outChannels, 1, 1), nn.BatchNorm{}))}
}

// depthwiseConv returns a depthwise convolution. Its initial weights follow
// torchvision, whose fan-out ignores groups. With timm's larger initial
// weights, short training runs learn less.
func depthwiseConv(channels, kernel, stride int) nn.Conv {
	c := samePaddedConvNoBias(channels, kernel, stride)
	c.Groups, c.Init = channels, nn.Gaussian(math.Sqrt(2/float64(kernel*kernel*channels)), 0)
	return c
}

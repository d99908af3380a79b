package zoo

import "convoy/nn"

// This file has the building blocks that MobileNetV3, MobileNetV4 and
// EfficientNet share. Their layers are named as in the timm library.

// timmStages collects a network's blocks by stage, so that they are named as in
// the timm library: block j of stage i is blocks.i.j.
type timmStages []nn.Chain

// addBlock appends a block of layers to the network's last stage, or to a new
// stage if startsStage is true. If residual is true, the block gets a skip
// connection that adds its input to its output.
func (s *timmStages) addBlock(startsStage, residual bool, layers nn.Chain) {
	if startsStage {
		*s = append(*s, nil)
	}
	var b nn.Layer = sequential(layers)
	if residual {
		b = nn.Residual{Layers: layers}
	}
	last := &(*s)[len(*s)-1]
	*last = append(*last, b)
}

// buildNetwork assembles the complete network: a convolutional stem, the
// stages, the layers in head, dropout and a linear classifier. head must
// include the global pooling of the last feature maps.
func (s timmStages) buildNetwork(stemChannels int, activation nn.Layer, head nn.Chain, classes int) nn.Chain {
	var stages nn.Chain
	for _, stage := range s {
		stages = append(stages, sequential(stage))
	}
	return nn.Chain{
		namedConvBatchNorm("conv_stem", samePaddedConvNoBias(stemChannels, 3, 2), "bn1", activation),
		named("blocks", sequential(stages)),
		head,
		named("dropout", nn.Dropout{Rate: 0.2}),
		// The classifier starts with small Gaussian weights, because timm's
		// initialisation gives large logits if there are few classes.
		named("classifier", nn.Linear{Out: classes, Init: nn.Gaussian(0.01, 0)}),
	}.Initialised(nn.HeFanOut)
}

// namedConvBatchNorm returns a convolution followed by batch normalisation and an
// optional activation. As in timm, the activation is part of the normalisation
// module.
func namedConvBatchNorm(convName string, c nn.Conv, normName string, activation ...nn.Layer) nn.Chain {
	return nn.Chain{named(convName, c), named(normName, append(nn.Chain{nn.BatchNorm{}}, activation...))}
}

var timmGlobalAvgPool = named("global_pool", nn.GlobalAvgPool{})

// namedSqueezeExcite gives a squeeze-and-excitation layer and its two
// convolutions the names that they have in timm.
func namedSqueezeExcite(l nn.SqueezeExcite) nn.Chain {
	l.FC1, l.FC2 = "conv_reduce", "conv_expand"
	return nn.Chain{named("se", l)}
}

// mbConv returns an MBConv block: MobileNetV2's inverted bottleneck with an
// optional squeeze-and-excitation gate. The block starts with a 1×1 expansion
// if the depthwise convolution has more channels than the input. A block
// without expansion has different layer names, as in timm.
func mbConv(inChannels int, depthwise nn.Conv, activation nn.Layer, gate nn.Chain, outChannels int) nn.Chain {
	if depthwise.Out == inChannels {
		return nn.Chain{namedConvBatchNorm("conv_dw", depthwise, "bn1", activation), gate, namedConvBatchNorm("conv_pw", samePaddedConvNoBias(outChannels, 1, 1), "bn2")}
	}
	return nn.Chain{
		namedConvBatchNorm("conv_pw", samePaddedConvNoBias(depthwise.Out, 1, 1), "bn1", activation),
		namedConvBatchNorm("conv_dw", depthwise, "bn2", activation),
		gate,
		namedConvBatchNorm("conv_pwl", samePaddedConvNoBias(outChannels, 1, 1), "bn3"),
	}
}

// torchvisionMBConvRenames converts torchvision's names for the stem and for
// the layers inside MBConv blocks to timm's names. The blocks themselves must
// already have timm's names. The first block has separate rules, because it is
// the only one without an expansion convolution.
var torchvisionMBConvRenames = []Rename{
	{`\bfeatures\.0\.0$`, "conv_stem"},
	{`\bfeatures\.0\.1$`, "bn1"},
	{`\.\d\.fc1$`, ".se.conv_reduce"},
	{`\.\d\.fc2$`, ".se.conv_expand"},
	{`(\bblocks\.0\.0)\.0\.0$`, "$1.conv_dw"},
	{`(\bblocks\.0\.0)\.[12]\.0$`, "$1.conv_pw"},
	{`(\bblocks\.0\.0)\.[12]\.1$`, "$1.bn2"},
	{`(\bblocks\.\d\.\d)\.0\.0$`, "$1.conv_pw"},
	{`(\bblocks\.\d\.\d)\.0\.1$`, "$1.bn1"},
	{`(\bblocks\.\d\.\d)\.1\.0$`, "$1.conv_dw"},
	{`(\bblocks\.\d\.\d)\.1\.1$`, "$1.bn2"},
	{`(\bblocks\.\d\.\d)\.[23]\.0$`, "$1.conv_pwl"},
	{`(\bblocks\.\d\.\d)\.[23]\.1$`, "$1.bn3"},
}

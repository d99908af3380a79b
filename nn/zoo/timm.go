package zoo

import "convoy/nn"

// This file has the parts that MobileNetV3, MobileNetV4 and EfficientNet share, with timm's names.

// timmStages collects blocks as timm numbers them: block j of stage i is blocks.i.j.
type timmStages []nn.Chain

// add appends a block, which may be the first of a new stage. A residual one adds its input to its
// output.
func (s *timmStages) add(first, residual bool, layers nn.Chain) {
	if first {
		*s = append(*s, nil)
	}
	var b nn.Layer = block(layers)
	if residual {
		b = nn.Residual{Layers: layers}
	}
	last := &(*s)[len(*s)-1]
	*last = append(*last, b)
}

// network puts the stages between a stem and a classifier. head pools the last maps.
func (s timmStages) network(stem int, activation nn.Layer, head nn.Chain, classes int) nn.Chain {
	var stages nn.Chain
	for _, stage := range s {
		stages = append(stages, block(stage))
	}
	return nn.Chain{
		convNorm("conv_stem", conv(stem, 3, 2), "bn1", activation),
		named("blocks", block(stages)),
		head,
		named("dropout", nn.Dropout{Rate: 0.2}),
		// timm's rule gives large logits if there are few classes.
		named("classifier", nn.Linear{Out: classes, Init: nn.Gaussian(0.01, 0)}),
	}.Initialised(nn.HeFanOut)
}

// convNorm is a convolution and its normalisation. As in timm, an activation belongs to the latter.
func convNorm(name string, c nn.Conv, norm string, activation ...nn.Layer) nn.Chain {
	return nn.Chain{named(name, c), named(norm, append(nn.Chain{nn.BatchNorm{}}, activation...))}
}

var globalPool = named("global_pool", nn.GlobalAvgPool{})

// excitation gives squeeze-and-excitation its names.
func excitation(l nn.SqueezeExcite) nn.Chain {
	l.FC1, l.FC2 = "conv_reduce", "conv_expand"
	return nn.Chain{named("se", l)}
}

// mbConv is MobileNetV2's block with a gate, which may be empty. It expands the channels if the
// depthwise convolution has more than the input. timm names the layers differently if it does not.
func mbConv(in int, depthwise nn.Conv, activation nn.Layer, gate nn.Chain, out int) nn.Chain {
	if depthwise.Out == in {
		return nn.Chain{convNorm("conv_dw", depthwise, "bn1", activation), gate, convNorm("conv_pw", conv(out, 1, 1), "bn2")}
	}
	return nn.Chain{
		convNorm("conv_pw", conv(depthwise.Out, 1, 1), "bn1", activation),
		convNorm("conv_dw", depthwise, "bn2", activation),
		gate,
		convNorm("conv_pwl", conv(out, 1, 1), "bn3"),
	}
}

// torchvisionMBConv renames torchvision's stem, and the numbered layers of blocks that have timm's
// names already. Only the first block does not expand.
var torchvisionMBConv = []Rename{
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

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

// channelwise is a convolution that filters each channel by itself.
func channelwise(channels, kernel, stride int) nn.Conv {
	c := conv(channels, kernel, stride)
	c.Groups = channels
	return c
}

var globalPool = named("global_pool", nn.GlobalAvgPool{})

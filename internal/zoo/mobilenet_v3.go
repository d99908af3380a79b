package zoo

import (
	"fmt"

	"convoy/nn"
)

// These are the MobileNetV3 models (Howard, Sandler, Chu, Chen, Chen, Tan,
// Wang, Zhu, Pang, Vasudevan, Le and Adam, "Searching for MobileNetV3", 2019).
// Their layer names and batch normalisation's epsilon follow timm. Their
// initial weights follow torchvision.
var (
	// mobileNetV3Small has the blocks of table 2 in the MobileNetV3 paper.
	mobileNetV3Small = mobileNetV3("small", `features\.1\.block\.1\.fc1$`, 576, 1024, []mobileNetV3BlockSpec{
		{3, 16, 16, 8, nn.ReLU{}, 2},
		{3, 72, 24, 0, nn.ReLU{}, 2},
		{3, 88, 24, 0, nn.ReLU{}, 1},
		{5, 96, 40, 24, nn.HardSwish{}, 2},
		{5, 240, 40, 64, nn.HardSwish{}, 1},
		{5, 240, 40, 64, nn.HardSwish{}, 1},
		{5, 120, 48, 32, nn.HardSwish{}, 1},
		{5, 144, 48, 40, nn.HardSwish{}, 1},
		{5, 288, 96, 72, nn.HardSwish{}, 2},
		{5, 576, 96, 144, nn.HardSwish{}, 1},
		{5, 576, 96, 144, nn.HardSwish{}, 1},
	}, Pin{
		Repository: "timm/mobilenetv3_small_100.lamb_in1k", Commit: "76b303ec28c466e9df37f4745dfb7aef20ab87ae", Licence: "apache-2.0",
		SHA256: "46d2c063b18125884c48937afa4c49e18128869e52e8db96df48bf0a4d7ff697", Input: imageNetInput,
	}, Scales{Features: 20, SmallFeatures: 24, Sensitivity: 5})

	// mobileNetV3Large has the blocks of table 1 in the MobileNetV3 paper.
	mobileNetV3Large = mobileNetV3("large", `features\.15\.block\.2\.fc1$`, 960, 1280, []mobileNetV3BlockSpec{
		{3, 16, 16, 0, nn.ReLU{}, 1},
		{3, 64, 24, 0, nn.ReLU{}, 2},
		{3, 72, 24, 0, nn.ReLU{}, 1},
		{5, 72, 40, 24, nn.ReLU{}, 2},
		{5, 120, 40, 32, nn.ReLU{}, 1},
		{5, 120, 40, 32, nn.ReLU{}, 1},
		{3, 240, 80, 0, nn.HardSwish{}, 2},
		{3, 200, 80, 0, nn.HardSwish{}, 1},
		{3, 184, 80, 0, nn.HardSwish{}, 1},
		{3, 184, 80, 0, nn.HardSwish{}, 1},
		{3, 480, 112, 120, nn.HardSwish{}, 1},
		{3, 672, 112, 168, nn.HardSwish{}, 1},
		{5, 672, 160, 168, nn.HardSwish{}, 2},
		{5, 960, 160, 240, nn.HardSwish{}, 1},
		{5, 960, 160, 240, nn.HardSwish{}, 1},
	}, Pin{
		Repository: "timm/mobilenetv3_large_100.ra_in1k", Commit: "96f46a1c52932f27492dff66c72378eb99b443a7", Licence: "apache-2.0",
		SHA256: "f425af34cc1cead2b5d6211f789a1f30b94835dc32f9c0fcc5a916e4fd2dde85", Input: imageNetInput,
	}, Scales{Features: 15, SmallFeatures: 13, Sensitivity: 3.1})
)

// A mobileNetV3BlockSpec describes one bottleneck block ("bneck") of
// MobileNetV3, like one row of the paper's architecture tables.
type mobileNetV3BlockSpec struct {
	kernelSize, expandedChannels, outChannels int
	// squeezeExciteChannels is the number of hidden channels in the block's
	// squeeze-and-excitation layer. 0 omits that layer.
	squeezeExciteChannels int
	activation            nn.Layer
	stride                int
}

// mobileNetV3 returns a MobileNetV3 model with the blocks in table. The network
// has lastConvChannels channels before global pooling, and headChannels
// channels after it. marker is a regular expression for a torchvision layer
// name that only this size of the model has, and so identifies its weights
// files.
func mobileNetV3(size, marker string, lastConvChannels, headChannels int, table []mobileNetV3BlockSpec, pin Pin, scales Scales) Model {
	return Model{
		Name:       "mobilenet-v3-" + size,
		Doc:        "MobileNetV3 (2019), " + size + ", as in timm; 224×224 images",
		Defaults:   batchNormDefaults(0.1, 20),
		Input:      imageNetInputShape,
		Names:      Names{Timm: "mobilenetv3_" + size + "_100", Marker: marker, Renames: torchvisionMobileNetV3Renames(table), ExtraEpsilon: 1e-3 - 1e-5},
		Pretrained: pin,
		Scales:     scales,
		Layers: func(classes int) nn.Chain {
			const stem = 16
			stages, in := timmStages{}, stem
			for i, row := range table {
				var gate nn.Chain
				if row.squeezeExciteChannels > 0 {
					gate = namedSqueezeExcite(nn.SqueezeExcite{Hidden: row.squeezeExciteChannels, Hard: true})
				}
				layers := mbConv(in, depthwiseConv(row.expandedChannels, row.kernelSize, row.stride), row.activation, gate, row.outChannels)
				stages.addBlock(i == 0 || row.outChannels != in, row.stride == 1 && row.outChannels == in, layers)
				in = row.outChannels
			}
			stages.addBlock(true, false, namedConvBatchNorm("conv", samePaddedConvNoBias(lastConvChannels, 1, 1), "bn1", nn.HardSwish{}))
			head := nn.Chain{timmGlobalAvgPool, named("conv_head", nn.Conv{Out: headChannels, Kernel: 1}), named("act2", nn.HardSwish{})}
			return stages.buildNetwork(stem, nn.HardSwish{}, head, classes)
		},
	}
}

// torchvisionMobileNetV3Renames returns the rules that convert torchvision's
// MobileNetV3 layer names, which number all blocks consecutively, to timm's,
// which number them by stage.
func torchvisionMobileNetV3Renames(table []mobileNetV3BlockSpec) (renames []Rename) {
	stage, index := -1, 0
	for i, row := range table {
		index++
		if i == 0 || row.outChannels != table[i-1].outChannels {
			stage, index = stage+1, 0
		}
		renames = append(renames, Rename{fmt.Sprintf(`\bfeatures\.%d\.block\.`, i+1), fmt.Sprintf("blocks.%d.%d.", stage, index)})
	}
	return append(append(renames, torchvisionMBConvRenames...),
		Rename{fmt.Sprintf(`\bfeatures\.%d\.0$`, len(table)+1), fmt.Sprintf("blocks.%d.0.conv", stage+1)},
		Rename{fmt.Sprintf(`\bfeatures\.%d\.1$`, len(table)+1), fmt.Sprintf("blocks.%d.0.bn1", stage+1)},
		Rename{`\bclassifier\.0$`, "conv_head"},
		Rename{`\bclassifier\.3$`, "classifier"},
	)
}

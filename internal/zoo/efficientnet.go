package zoo

import (
	"fmt"

	"convoy/nn"
)

// efficientNetB0 is EfficientNet-B0 (Tan and Le, "EfficientNet: rethinking
// model scaling for convolutional neural networks", 2019). Its layer names
// follow timm. The convolutions' initial weights and the stochastic depth rates
// follow torchvision.
var efficientNetB0 = Model{
	Name:     "efficientnet-b0",
	Doc:      "EfficientNet-B0 (2019), as in timm; 224×224 images",
	Defaults: batchNormDefaults(0.05, 20),
	Input:    imageNetInputShape,
	Names:    Names{Timm: "efficientnet_b0", Marker: `features\.1\.0\.block\.1\.fc1$`, Renames: torchvisionEfficientNetRenames()},
	Pretrained: Pin{
		Repository: "timm/efficientnet_b0.ra_in1k", Commit: "1b5383e5f79cc0f7fc067e372f8f26a5fa73f26a", Licence: "apache-2.0",
		SHA256: "d569899762ea9b1384ee07f4af64805cf8caa1c55f9253ebb1080dc40e87a2cd", Input: imageNetInput,
	},
	Scales: Scales{Features: 14, SmallFeatures: 15, Sensitivity: 3.3},
	Layers: func(classes int) nn.Chain {
		const stem, blocks = 32, 16
		stages, in, depth := timmStages{}, stem, 0
		for _, row := range efficientNetB0Stages {
			for i, stride := 0, row.stride; i < row.numBlocks; i, stride = i+1, 1 {
				gate := namedSqueezeExcite(nn.SqueezeExcite{Hidden: in / 4, SiLU: true})
				layers := mbConv(in, depthwiseConv(in*row.expansionRatio, row.kernelSize, stride), nn.SiLU{}, gate, row.outChannels)
				if i > 0 {
					layers = append(layers, named("drop_path", nn.StochasticDepth{Rate: 0.2 * float32(depth) / blocks}))
				}
				stages.addBlock(i == 0, i > 0, layers)
				in, depth = row.outChannels, depth+1
			}
		}
		head := nn.Chain{namedConvBatchNorm("conv_head", samePaddedConvNoBias(1280, 1, 1), "bn2", nn.SiLU{}), timmGlobalAvgPool}
		return stages.buildNetwork(stem, nn.SiLU{}, head, classes)
	},
}

// efficientNetB0Stages lists the MBConv stages of EfficientNet-B0, as in table 1
// of the paper.
var efficientNetB0Stages = []struct{ expansionRatio, kernelSize, outChannels, numBlocks, stride int }{
	{1, 3, 16, 1, 1},
	{6, 3, 24, 2, 2},
	{6, 5, 40, 2, 2},
	{6, 3, 80, 3, 2},
	{6, 5, 112, 3, 1},
	{6, 5, 192, 4, 2},
	{6, 3, 320, 1, 1},
}

// torchvisionEfficientNetRenames returns the rules that convert torchvision's
// EfficientNet layer names to timm's. torchvision counts the stem as stage 0,
// so its stage numbers are higher by one.
func torchvisionEfficientNetRenames() (renames []Rename) {
	for stage := range efficientNetB0Stages {
		renames = append(renames, Rename{fmt.Sprintf(`\bfeatures\.%d\.(\d+)\.block\.`, stage+1), fmt.Sprintf("blocks.%d.$1.", stage)})
	}
	return append(append(renames, torchvisionMBConvRenames...),
		Rename{`\bfeatures\.8\.0$`, "conv_head"},
		Rename{`\bfeatures\.8\.1$`, "bn2"},
		Rename{`\bclassifier\.1$`, "classifier"},
	)
}

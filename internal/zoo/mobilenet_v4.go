package zoo

import "convoy/nn"

// These are the MobileNetV4 models Conv-S and Conv-M, which have no attention
// layers (Qin, Leichner, Delakis, Fornoni, Luo, Yang, Wang, Banbury, Ye, Akin,
// Aggarwal, Zhu, Moro and Howard, "MobileNetV4: universal models for the mobile
// ecosystem", 2024). Their layer names follow timm.
var (
	mobileNetV4Small = mobileNetV4("small", [][]mobileNetV4BlockSpec{{
		{plainConvBlock, 3, 0, 0, 32, 2},
		{plainConvBlock, 1, 0, 0, 32, 1},
	}, {
		{plainConvBlock, 3, 0, 0, 96, 2},
		{plainConvBlock, 1, 0, 0, 64, 1},
	}, {
		{universalInvertedBottleneck, 5, 5, 192, 96, 2},
		{universalInvertedBottleneck, 0, 3, 192, 96, 1},
		{universalInvertedBottleneck, 0, 3, 192, 96, 1},
		{universalInvertedBottleneck, 0, 3, 192, 96, 1},
		{universalInvertedBottleneck, 0, 3, 192, 96, 1},
		{universalInvertedBottleneck, 3, 0, 384, 96, 1},
	}, {
		{universalInvertedBottleneck, 3, 3, 576, 128, 2},
		{universalInvertedBottleneck, 5, 5, 512, 128, 1},
		{universalInvertedBottleneck, 0, 5, 512, 128, 1},
		{universalInvertedBottleneck, 0, 5, 384, 128, 1},
		{universalInvertedBottleneck, 0, 3, 512, 128, 1},
		{universalInvertedBottleneck, 0, 3, 512, 128, 1},
	}, {
		{plainConvBlock, 1, 0, 0, 960, 1},
	}}, Pin{
		Repository: "timm/mobilenetv4_conv_small.e2400_r224_in1k", Commit: "331fb803779522b685cf942e15f914fb6741c1eb", Licence: "apache-2.0",
		SHA256: "7a7102ec18f62bbfb555b6fe829bbb5af749516b84174926c29ffdfdfc03aec4", Input: imageNetInput,
	})

	mobileNetV4Medium = mobileNetV4("medium", [][]mobileNetV4BlockSpec{{
		{fusedInvertedBottleneck, 3, 0, 128, 48, 2},
	}, {
		{universalInvertedBottleneck, 3, 5, 192, 80, 2},
		{universalInvertedBottleneck, 3, 3, 160, 80, 1},
	}, {
		{universalInvertedBottleneck, 3, 5, 480, 160, 2},
		{universalInvertedBottleneck, 3, 3, 640, 160, 1},
		{universalInvertedBottleneck, 3, 3, 640, 160, 1},
		{universalInvertedBottleneck, 3, 5, 640, 160, 1},
		{universalInvertedBottleneck, 3, 3, 640, 160, 1},
		{universalInvertedBottleneck, 3, 0, 640, 160, 1},
		{universalInvertedBottleneck, 0, 0, 320, 160, 1},
		{universalInvertedBottleneck, 3, 0, 640, 160, 1},
	}, {
		{universalInvertedBottleneck, 5, 5, 960, 256, 2},
		{universalInvertedBottleneck, 5, 5, 1024, 256, 1},
		{universalInvertedBottleneck, 3, 5, 1024, 256, 1},
		{universalInvertedBottleneck, 3, 5, 1024, 256, 1},
		{universalInvertedBottleneck, 0, 0, 1024, 256, 1},
		{universalInvertedBottleneck, 3, 0, 1024, 256, 1},
		{universalInvertedBottleneck, 3, 5, 512, 256, 1},
		{universalInvertedBottleneck, 5, 5, 1024, 256, 1},
		{universalInvertedBottleneck, 0, 0, 1024, 256, 1},
		{universalInvertedBottleneck, 0, 0, 1024, 256, 1},
		{universalInvertedBottleneck, 5, 0, 512, 256, 1},
	}, {
		{plainConvBlock, 1, 0, 0, 960, 1},
	}}, Pin{})
)

// A mobileNetV4BlockSpec describes one block of MobileNetV4, like one row of
// the paper's architecture tables.
type mobileNetV4BlockSpec struct {
	buildLayers func(in int, row mobileNetV4BlockSpec) nn.Chain
	// firstKernelSize and secondKernelSize are the kernel sizes of the block's
	// spatial convolutions. In a universal inverted bottleneck, these are the
	// depthwise convolutions before and after the expansion. 0 omits the
	// convolution.
	firstKernelSize, secondKernelSize     int
	expandedChannels, outChannels, stride int
}

func mobileNetV4(variantName string, table [][]mobileNetV4BlockSpec, pin Pin) Model {
	return Model{
		Name:       "mobilenet-v4-" + variantName,
		Doc:        "MobileNetV4 (2024), " + variantName + ", without attention, as in timm; 224×224 images",
		Defaults:   batchNormDefaults(0.05, 20),
		Input:      imageNetInputShape,
		Names:      Names{Timm: "mobilenetv4_conv_" + variantName},
		Pretrained: pin,
		// These magnitudes, which set the fine-tuning learning rates, were
		// measured on MobileNetV4 Conv-S. Conv-M uses them too.
		Scales: Scales{Features: 19, SmallFeatures: 80, Sensitivity: 11},
		Layers: func(classes int) nn.Chain {
			const stem = 32
			stages, in := timmStages{}, stem
			for _, stage := range table {
				for i, row := range stage {
					stages.addBlock(i == 0, row.expandedChannels > 0 && row.stride == 1 && row.outChannels == in, row.buildLayers(in, row))
					in = row.outChannels
				}
			}
			head := nn.Chain{timmGlobalAvgPool, namedConvBatchNorm("conv_head", samePaddedConvNoBias(1280, 1, 1), "norm_head", nn.ReLU{})}
			return stages.buildNetwork(stem, nn.ReLU{}, head, classes)
		},
	}
}

func plainConvBlock(_ int, row mobileNetV4BlockSpec) nn.Chain {
	return namedConvBatchNorm("conv", samePaddedConvNoBias(row.outChannels, row.firstKernelSize, row.stride), "bn1", nn.ReLU{})
}

// fusedInvertedBottleneck returns a fused inverted bottleneck block, in which
// one full convolution replaces the 1×1 expansion and the depthwise
// convolution.
func fusedInvertedBottleneck(_ int, row mobileNetV4BlockSpec) nn.Chain {
	return nn.Chain{
		namedConvBatchNorm("conv_exp", samePaddedConvNoBias(row.expandedChannels, row.firstKernelSize, row.stride), "bn1", nn.ReLU{}),
		namedConvBatchNorm("conv_pwl", samePaddedConvNoBias(row.outChannels, 1, 1), "bn2"),
	}
}

// universalInvertedBottleneck returns MobileNetV4's UIB block: MobileNetV2's
// inverted bottleneck with optional depthwise convolutions before and after the
// expansion. The second depthwise convolution applies the stride, so every
// strided block must have it.
func universalInvertedBottleneck(inChannels int, row mobileNetV4BlockSpec) (layers nn.Chain) {
	add := func(name string, c nn.Conv, activation ...nn.Layer) {
		if c.Kernel > 0 {
			layers = append(layers, named(name, sequential(namedConvBatchNorm("conv", c, "bn", activation...))))
		}
	}
	add("dw_start", depthwiseConv(inChannels, row.firstKernelSize, 1))
	add("pw_exp", samePaddedConvNoBias(row.expandedChannels, 1, 1), nn.ReLU{})
	add("dw_mid", depthwiseConv(row.expandedChannels, row.secondKernelSize, row.stride), nn.ReLU{})
	add("pw_proj", samePaddedConvNoBias(row.outChannels, 1, 1))
	return layers
}

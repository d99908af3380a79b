package zoo

import (
	"slices"

	"convoy/nn"
)

// These are the ResNet and DenseNet variants from the book "Dive into Deep
// Learning" (D2L) by Zhang, Lipton, Li and Smola, 2023, sections 8.6 and 8.7.
// Their layer names follow the book's code. All convolutions have a bias, and
// use Xavier initialisation.
var (
	d2lResNet18 = Model{
		Name:     "resnet18-d2l",
		Doc:      "ResNet-18 as in the book Dive into Deep Learning; 96×96 images",
		Defaults: batchNormDefaults(0.2, 2),
		Input:    nn.Shape{C: 1, H: 96, W: 96},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{named("net", sequential(
				d2lStem,
				named("b2", d2lResNetStage(64, 1)), named("b3", d2lResNetStage(128, 2)),
				named("b4", d2lResNetStage(256, 2)), named("b5", d2lResNetStage(512, 2)),
				named("last", sequential(nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})),
			))}
		},
	}

	d2lDenseNet = Model{
		Name:     "densenet-d2l",
		Doc:      "DenseNet as in the book Dive into Deep Learning; 96×96 images",
		Defaults: batchNormDefaults(0.2, 2),
		Input:    nn.Shape{C: 1, H: 96, W: 96},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{named("net", sequential(
				d2lStem,
				named("dense_blk1.net", d2lDenseBlock), named("tran_blk1", d2lTransitionLayer(96)),
				named("dense_blk2.net", d2lDenseBlock), named("tran_blk2", d2lTransitionLayer(112)),
				named("dense_blk3.net", d2lDenseBlock), named("tran_blk3", d2lTransitionLayer(120)),
				named("dense_blk4.net", d2lDenseBlock),
				named("last", sequential(withReLU(nn.BatchNorm{}), nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})),
			))}
		},
	}

	d2lStem       = sequential(nn.Conv{Out: 64, Kernel: 7, Stride: 2, Pad: 3}, withReLU(nn.BatchNorm{}), resNetStemMaxPool)
	d2lDenseBlock = nn.DenseBlock{Layers: slices.Repeat(nn.Chain{sequential(withReLU(nn.BatchNorm{}), nn.Conv{Out: denseNetGrowthRate, Kernel: 3, Pad: 1})}, 4)}
)

func d2lResNetStage(outChannels, stride int) nn.Block {
	return sequential(named("0", d2lResidualBlock(outChannels, stride)), named("1", d2lResidualBlock(outChannels, 1)))
}

// d2lResidualBlock returns the ResNet block of the book "Dive into Deep
// Learning". Unlike torchvision's block, it has no batch normalisation in its
// projection shortcut.
func d2lResidualBlock(outChannels, stride int) nn.Chain {
	sum := nn.Residual{Layers: nn.Chain{
		convBatchNorm(1, nn.Conv{Out: outChannels, Kernel: 3, Stride: stride, Pad: 1}), named("relu1", nn.ReLU{}),
		convBatchNorm(2, nn.Conv{Out: outChannels, Kernel: 3, Pad: 1}),
	}}
	if stride > 1 {
		sum.Shortcut = nn.Chain{named("conv3", nn.Conv{Out: outChannels, Kernel: 1, Stride: stride})}
	}
	return withReLU(sum)
}

func d2lTransitionLayer(outChannels int) nn.Block {
	return sequential(withReLU(nn.BatchNorm{}), nn.Conv{Out: outChannels, Kernel: 1}, nn.AvgPool{Kernel: 2})
}

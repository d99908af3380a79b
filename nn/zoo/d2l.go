package zoo

import (
	"slices"

	"convoy/nn"
)

// The networks of Zhang, Lipton, Li and Smola, "Dive into Deep Learning", 2023, sections 8.6
// and 8.7, with the names of the book's code. All convolutions have a bias. Initial weights:
// Xavier.
var (
	bookResNet18 = Model{
		Name:     "resnet18-d2l",
		Doc:      "ResNet-18 as in the book Dive into Deep Learning; 96×96 images",
		Defaults: batchNormalised(0.2, 2),
		Input:    nn.Shape{C: 1, H: 96, W: 96},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{named("net", block(
				bookStem,
				named("b2", bookStage(64, 1)), named("b3", bookStage(128, 2)),
				named("b4", bookStage(256, 2)), named("b5", bookStage(512, 2)),
				named("last", block(nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})),
			))}
		},
	}

	bookDenseNet = Model{
		Name:     "densenet-d2l",
		Doc:      "DenseNet as in the book Dive into Deep Learning; 96×96 images",
		Defaults: batchNormalised(0.2, 2),
		Input:    nn.Shape{C: 1, H: 96, W: 96},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{named("net", block(
				bookStem,
				named("dense_blk1.net", bookDense), named("tran_blk1", bookTransition(96)),
				named("dense_blk2.net", bookDense), named("tran_blk2", bookTransition(112)),
				named("dense_blk3.net", bookDense), named("tran_blk3", bookTransition(120)),
				named("dense_blk4.net", bookDense),
				named("last", block(relu(nn.BatchNorm{}), nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})),
			))}
		},
	}

	bookStem  = block(nn.Conv{Out: 64, Kernel: 7, Stride: 2, Pad: 3}, relu(nn.BatchNorm{}), stemPool)
	bookDense = nn.DenseBlock{Layers: slices.Repeat(nn.Chain{block(relu(nn.BatchNorm{}), nn.Conv{Out: growth, Kernel: 3, Pad: 1})}, 4)}
)

func bookStage(out, stride int) nn.Block {
	return block(named("0", bookResidual(out, stride)), named("1", bookResidual(out, 1)))
}

// bookResidual does not normalise its shortcut.
func bookResidual(out, stride int) nn.Chain {
	sum := nn.Residual{Layers: nn.Chain{
		normalised(1, nn.Conv{Out: out, Kernel: 3, Stride: stride, Pad: 1}), named("relu1", nn.ReLU{}),
		normalised(2, nn.Conv{Out: out, Kernel: 3, Pad: 1}),
	}}
	if stride > 1 {
		sum.Shortcut = nn.Chain{named("conv3", nn.Conv{Out: out, Kernel: 1, Stride: stride})}
	}
	return relu(sum)
}

func bookTransition(out int) nn.Block {
	return block(relu(nn.BatchNorm{}), nn.Conv{Out: out, Kernel: 1}, nn.AvgPool{Kernel: 2})
}

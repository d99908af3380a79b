package zoo

import (
	"fmt"
	"strconv"

	"convoy/nn"
)

// These are the ResNet models of He, Zhang, Ren and Sun, "Deep residual
// learning for image recognition", 2015: the ImageNet networks of table 1, and
// the CIFAR-10 networks of section 4.2. For the ImageNet networks, the four
// numbers count the blocks with 64, 128, 256 and 512 channels. Layer names and
// initial weights follow torchvision.
var (
	resNet18 = resNet(18, batchNormDefaults(0.2, 2), basicBlockMainBranch, 2, 2, 2, 2).withPretrainedWeights("resnet18", "resnet basic [2 2 2 2] [64 128 256 512]", Pin{
		Repository: "timm/resnet18.a1_in1k", Commit: "491b427b45c94c7fb0e78b5474cc919aff584bbf", Licence: "apache-2.0",
		SHA256: "80c49dee3da4822c009c5a7fe591e9223c5a2cfcf95a4067ca4dfb5a7b89c612", Input: resNetA1Input,
	})
	resNet34 = resNet(34, batchNormDefaults(0.2, 2), basicBlockMainBranch, 3, 4, 6, 3).withPretrainedWeights("resnet34", "resnet basic [3 4 6 3] [64 128 256 512]", Pin{})
	resNet50 = resNet(50, batchNormDefaults(0.05, 20), bottleneckBlockMainBranch, 3, 4, 6, 3).withPretrainedWeights("resnet50", "resnet bottleneck [3 4 6 3] [256 512 1024 2048]", Pin{
		Repository: "timm/resnet50.a1_in1k", Commit: "767268603ca0cb0bfe326fa87277f19c419566ef", Licence: "apache-2.0",
		SHA256: "773525d5821de224f8f30c33377b7a795d7863e08522698200d3217d3f2a41bb", Input: resNetA1Input,
	})

	resNet20, resNet32, resNet56 = cifarResNet(3), cifarResNet(5), cifarResNet(9)
)

func resNet(depth int, defaults Defaults, newBlock residualMainBranchFunc, blocksPerStage ...int) Model {
	return Model{
		Name:     fmt.Sprint("resnet", depth),
		Doc:      fmt.Sprintf("ResNet (2015) with %d layers, as in torchvision; 224×224 images", depth),
		Defaults: defaults,
		Input:    imageNetInputShape,
		Names:    transformersResNetNames,
		Layers: func(classes int) nn.Chain {
			return nn.Chain{
				convBatchNorm(1, samePaddedConvNoBias(64, 7, 2)), named("relu", nn.ReLU{}), named("maxpool", resNetStemMaxPool),
				resNetStages(64, newBlock, projectionShortcut, blocksPerStage...),
				resNetHead(classes),
			}.Initialised(nn.HeFanOut)
		},
	}
}

// transformersResNetNames converts ResNet layer names between Hugging Face
// Transformers, which numbers stages and convolutions from 0, and torchvision,
// which numbers them from 1.
var transformersResNetNames = Names{Marker: `embedder\.embedder\.convolution$`, Renames: []Rename{
	{`(^|\.)resnet\.`, "$1"},
	{`embedder\.embedder\.`, "layer.0."},
	{`encoder\.stages\.0\.layers\.`, "layer1."},
	{`encoder\.stages\.1\.layers\.`, "layer2."},
	{`encoder\.stages\.2\.layers\.`, "layer3."},
	{`encoder\.stages\.3\.layers\.`, "layer4."},
	{`layer\.0\.(\w+)$`, "${1}1"},
	{`layer\.1\.(\w+)$`, "${1}2"},
	{`layer\.2\.(\w+)$`, "${1}3"},
	{`convolution(\d)$`, "conv$1"},
	{`normalization(\d)$`, "bn$1"},
	{`shortcut\.convolution$`, "downsample.0"},
	{`shortcut\.normalization$`, "downsample.1"},
	{`classifier\.1$`, "fc"},
}, ToTransformers: resNetToTransformersRenames()}

func resNetToTransformersRenames() []Rename {
	renames := []Rename{
		{`^conv1$`, "resnet.embedder.embedder.convolution"},
		{`^bn1$`, "resnet.embedder.embedder.normalization"},
		{`downsample\.0$`, "shortcut.convolution"},
		{`downsample\.1$`, "shortcut.normalization"},
		{`^fc$`, "classifier.1"},
	}
	for i := range 4 {
		renames = append(renames,
			Rename{fmt.Sprintf(`^layer%d\.`, i+1), fmt.Sprintf("resnet.encoder.stages.%d.layers.", i)},
			Rename{fmt.Sprintf(`conv%d$`, i+1), fmt.Sprintf("layer.%d.convolution", i)},
			Rename{fmt.Sprintf(`bn%d$`, i+1), fmt.Sprintf("layer.%d.normalization", i)})
	}
	return renames
}

func cifarResNet(blocksPerStage int) Model {
	return Model{
		Name:     fmt.Sprint("resnet", 6*blocksPerStage+2),
		Doc:      fmt.Sprintf("ResNet (2015) with %d layers for CIFAR-10; 32×32 images", 6*blocksPerStage+2),
		Defaults: batchNormDefaults(0.2, 2),
		Input:    nn.Shape{C: 3, H: 32, W: 32},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{
				convBatchNorm(1, samePaddedConvNoBias(16, 3, 1)), named("relu", nn.ReLU{}),
				resNetStages(16, basicBlockMainBranch, zeroPadShortcut, blocksPerStage, blocksPerStage, blocksPerStage),
				resNetHead(classes),
			}.Initialised(nn.He)
		},
	}
}

var resNetStemMaxPool = nn.MaxPool{Kernel: 3, Stride: 2, Pad: 1}

func resNetHead(classes int) nn.Chain {
	return nn.Chain{named("avgpool", nn.GlobalAvgPool{}), named("fc", nn.Linear{Out: classes, Init: nn.Uniform})}
}

// convBatchNorm returns the convolution c followed by batch normalisation. The
// two layers are named as in torchvision's ResNet, such as conv1 and bn1 for a
// nameIndex of 1.
func convBatchNorm(nameIndex int, c nn.Conv) nn.Chain {
	return nn.Chain{named(fmt.Sprint("conv", nameIndex), c), named(fmt.Sprint("bn", nameIndex), nn.BatchNorm{})}
}

// A residualMainBranchFunc returns the layers on the main path of a ResNet block,
// and the block's number of output channels.
type residualMainBranchFunc func(width, stride int) (layers nn.Chain, out int)

// basicBlockMainBranch returns the main path of ResNet's basic block, two 3×3
// convolutions, and its number of output channels. See the left of figure 5 in
// the paper.
func basicBlockMainBranch(width, stride int) (nn.Chain, int) {
	return nn.Chain{
		convBatchNorm(1, samePaddedConvNoBias(width, 3, stride)), named("relu1", nn.ReLU{}),
		convBatchNorm(2, samePaddedConvNoBias(width, 3, 1)),
	}, width
}

// bottleneckBlockMainBranch returns the main path of ResNet's bottleneck block, and its
// number of output channels. See the right of figure 5 in the paper. As in
// torchvision, the 3×3 convolution has the stride.
func bottleneckBlockMainBranch(width, stride int) (nn.Chain, int) {
	return nn.Chain{
		convBatchNorm(1, samePaddedConvNoBias(width, 1, 1)), named("relu1", nn.ReLU{}),
		convBatchNorm(2, samePaddedConvNoBias(width, 3, stride)), named("relu2", nn.ReLU{}),
		convBatchNorm(3, samePaddedConvNoBias(4*width, 1, 1)),
	}, 4 * width
}

// zeroPadShortcut and projectionShortcut return the skip connections for ResNet
// blocks that change the shape. They are the paper's option A (subsampling and
// zero-padded channels) and option B (a 1×1 convolution).
func zeroPadShortcut(outChannels, stride int) nn.Chain {
	return nn.Chain{nn.Widen{Out: outChannels, Stride: stride}}
}

func projectionShortcut(outChannels, stride int) nn.Chain {
	return nn.Chain{samePaddedConvNoBias(outChannels, 1, stride), nn.BatchNorm{}}
}

// resNetStages returns ResNet's stages of residual blocks, named layer1, layer2
// and so on. Each stage after the first halves the resolution and doubles the
// number of channels.
func resNetStages(width int, newBlock residualMainBranchFunc, shortcut func(out, stride int) nn.Chain, blocksPerStage ...int) (all nn.Chain) {
	in := width
	for s, n := range blocksPerStage {
		var stage nn.Chain
		for i := range n {
			stride := 1
			if s > 0 && i == 0 {
				stride = 2
			}
			layers, out := newBlock(width<<s, stride)
			sum := nn.Residual{Layers: layers}
			if out != in {
				sum.Shortcut = shortcut(out, stride)
			}
			stage, in = append(stage, named(strconv.Itoa(i), withReLU(sum))), out
		}
		all = append(all, named(fmt.Sprint("layer", s+1), sequential(stage)))
	}
	return all
}

package zoo

import (
	"fmt"
	"strconv"

	"convoy/nn"
)

// ResNet (He, Zhang, Ren and Sun, "Deep residual learning for image recognition", 2015): the
// columns of table 1, each the number of blocks with 64, 128, 256 and 512 channels, and the
// networks of section 4.2. Names and initial weights are torchvision's.
var (
	resNet18 = resNet(18, batchNormalised(0.2, 2), basic, 2, 2, 2, 2).published("resnet18", "resnet basic [2 2 2 2] [64 128 256 512]", Pin{
		Repository: "timm/resnet18.a1_in1k", Commit: "491b427b45c94c7fb0e78b5474cc919aff584bbf", Licence: "apache-2.0",
		SHA256: "80c49dee3da4822c009c5a7fe591e9223c5a2cfcf95a4067ca4dfb5a7b89c612",
	})
	resNet34 = resNet(34, batchNormalised(0.2, 2), basic, 3, 4, 6, 3).published("resnet34", "resnet basic [3 4 6 3] [64 128 256 512]", Pin{})
	resNet50 = resNet(50, batchNormalised(0.05, 20), bottleneck, 3, 4, 6, 3).published("resnet50", "resnet bottleneck [3 4 6 3] [256 512 1024 2048]", Pin{
		Repository: "timm/resnet50.a1_in1k", Commit: "767268603ca0cb0bfe326fa87277f19c419566ef", Licence: "apache-2.0",
		SHA256: "773525d5821de224f8f30c33377b7a795d7863e08522698200d3217d3f2a41bb",
	})

	resNet20, resNet32, resNet56 = cifarResNet(3), cifarResNet(5), cifarResNet(9)
)

func resNet(depth int, defaults Defaults, unit unit, blocks ...int) Model {
	return Model{
		Name:     fmt.Sprint("resnet", depth),
		Doc:      fmt.Sprintf("ResNet (2015) with %d layers, as in torchvision; 224×224 images", depth),
		Defaults: defaults,
		Input:    imageNet,
		Names:    transformersResNet,
		Layers: func(classes int) nn.Chain {
			return nn.Chain{
				normalised(1, conv(64, 7, 2)), named("relu", nn.ReLU{}), named("maxpool", stemPool),
				stages(64, unit, projection, blocks...),
				resNetHead(classes),
			}.Initialised(nn.HeFanOut)
		},
	}
}

// transformersResNet has the names of Hugging Face Transformers, which count from 0.
var transformersResNet = Names{Marker: `embedder\.embedder\.convolution$`, Renames: []Rename{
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
}, ToTransformers: toTransformersResNet()}

func toTransformersResNet() []Rename {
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

func cifarResNet(n int) Model {
	return Model{
		Name:     fmt.Sprint("resnet", 6*n+2),
		Doc:      fmt.Sprintf("ResNet (2015) with %d layers for CIFAR-10; 32×32 images", 6*n+2),
		Defaults: batchNormalised(0.2, 2),
		Input:    nn.Shape{C: 3, H: 32, W: 32},
		Layers: func(classes int) nn.Chain {
			return nn.Chain{
				normalised(1, conv(16, 3, 1)), named("relu", nn.ReLU{}),
				stages(16, basic, zeros, n, n, n),
				resNetHead(classes),
			}.Initialised(nn.He)
		},
	}
}

var stemPool = nn.MaxPool{Kernel: 3, Stride: 2, Pad: 1}

func resNetHead(classes int) nn.Chain {
	return nn.Chain{named("avgpool", nn.GlobalAvgPool{}), named("fc", nn.Linear{Out: classes, Init: nn.Uniform})}
}

// normalised is a block's i-th convolution with its normalisation.
func normalised(i int, c nn.Conv) nn.Chain {
	return nn.Chain{named(fmt.Sprint("conv", i), c), named(fmt.Sprint("bn", i), nn.BatchNorm{})}
}

// A unit returns the layers of a residual block, and the channels that they end in.
type unit func(width, stride int) (layers nn.Chain, out int)

// basic is the left block of figure 5.
func basic(width, stride int) (nn.Chain, int) {
	return nn.Chain{
		normalised(1, conv(width, 3, stride)), named("relu1", nn.ReLU{}),
		normalised(2, conv(width, 3, 1)),
	}, width
}

// bottleneck is the right block of figure 5. As in torchvision, the 3×3 convolution has the stride.
func bottleneck(width, stride int) (nn.Chain, int) {
	return nn.Chain{
		normalised(1, conv(width, 1, 1)), named("relu1", nn.ReLU{}),
		normalised(2, conv(width, 3, stride)), named("relu2", nn.ReLU{}),
		normalised(3, conv(4*width, 1, 1)),
	}, 4 * width
}

// zeros and projection are the shortcuts of options A and B, for blocks that change the shape.
func zeros(out, stride int) nn.Chain      { return nn.Chain{nn.Widen{Out: out, Stride: stride}} }
func projection(out, stride int) nn.Chain { return nn.Chain{conv(out, 1, stride), nn.BatchNorm{}} }

// stages are rows of blocks. Each after the first halves the maps and doubles the width.
func stages(width int, unit unit, shortcut func(out, stride int) nn.Chain, blocks ...int) (all nn.Chain) {
	in := width
	for s, n := range blocks {
		var stage nn.Chain
		for i := range n {
			stride := 1
			if s > 0 && i == 0 {
				stride = 2
			}
			layers, out := unit(width<<s, stride)
			sum := nn.Residual{Layers: layers}
			if out != in {
				sum.Shortcut = shortcut(out, stride)
			}
			stage, in = append(stage, named(strconv.Itoa(i), relu(sum))), out
		}
		all = append(all, named(fmt.Sprint("layer", s+1), block(stage)))
	}
	return all
}

package zoo

import (
	"slices"

	"convoy/nn"
)

// These are the VGG models of table 1 in Simonyan and Zisserman, "Very deep
// convolutional networks for large-scale image recognition", 2014. The letter
// is the table's column, and the five numbers count the convolutions with 64,
// 128, 256, 512 and 512 channels. The models use He initialisation (He et al.,
// "Delving deep into rectifiers", 2015), so that even the deepest one learns
// from the start.
var (
	vgg11, vgg11BN = newVGGWithAndWithoutBatchNorm("vgg11", "A", 1, 1, 2, 2, 2)
	vgg13, vgg13BN = newVGGWithAndWithoutBatchNorm("vgg13", "B", 2, 2, 2, 2, 2)
	vgg16, vgg16BN = newVGGWithAndWithoutBatchNorm("vgg16", "D", 2, 2, 3, 3, 3)
	vgg19, vgg19BN = newVGGWithAndWithoutBatchNorm("vgg19", "E", 2, 2, 4, 4, 4)
)

// newVGGWithAndWithoutBatchNorm returns two models for one column of the VGG paper's table:
// the original, and a variant with batch normalisation after each convolution.
// The variant's classifier starts with small weights, as in torchvision.
func newVGGWithAndWithoutBatchNorm(name, paperColumn string, convsPerStage ...int) (plain, normalised Model) {
	plain, normalised = newVGG(name, nn.ReLU{}, nn.He, convsPerStage), newVGG(name+"-bn", withReLU(nn.BatchNorm{}), nn.Gaussian(0.01, 0), convsPerStage)
	plain.Doc = "VGG (2014), column " + paperColumn + "; " + name + "/4 has a quarter of the convolutions' channels; 224×224 images"
	normalised.Doc = name + " with batch normalisation"
	plain.Defaults, normalised.Defaults = balancedInitDefaults(0.02), batchNormDefaults(0.1, 2)
	return plain, normalised
}

func newVGG(name string, activation nn.Layer, classifierInit nn.Init, convsPerStage []int) Model {
	convs := func(convsPerStage, out int) nn.Chain {
		return slices.Repeat(nn.Chain{nn.Conv{Out: out, Kernel: 3, Pad: 1}, activation}, convsPerStage)
	}
	divided := func(d, classes int) nn.Chain {
		return nn.Chain{
			convs(convsPerStage[0], 64/d), maxPool2x2, convs(convsPerStage[1], 128/d), maxPool2x2, convs(convsPerStage[2], 256/d), maxPool2x2,
			convs(convsPerStage[3], 512/d), maxPool2x2, convs(convsPerStage[4], 512/d), maxPool2x2,
			nn.Flatten{},
			nn.Chain{linearReLUDropout(4096), linearReLUDropout(4096), nn.Linear{Out: classes}}.Initialised(classifierInit),
		}.Initialised(nn.He)
	}
	return Model{
		Name:     name,
		Input:    nn.Shape{C: 1, H: 224, W: 224},
		Layers:   func(classes int) nn.Chain { return divided(1, classes) },
		Divisors: []int{2, 4, 8, 16, 32, 64},
		Divided:  divided,
		// These rules convert timm's names of VGG's classifier layers to
		// torchvision's.
		Names: Names{Sections: true, Marker: `(^|\.)(features\.0|pre_logits\.fc1)$`, Renames: []Rename{
			{`^pre_logits\.fc1$`, "classifier.0"},
			{`^pre_logits\.fc2$`, "classifier.3"},
			{`^head\.fc$`, "classifier.6"},
		}},
	}
}

var maxPool2x2 = nn.MaxPool{Kernel: 2}

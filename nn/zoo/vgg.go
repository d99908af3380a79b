package zoo

import (
	"slices"

	"convoy/nn"
)

// VGG (Simonyan and Zisserman, "Very deep convolutional networks for large-scale
// image recognition", 2014): the columns of table 1, each the number of
// convolutions with 64, 128, 256, 512 and 512 channels. The initial weights are those of He
// et al. ("Delving deep into rectifiers", 2015), so that the deepest network learns from
// the start.
var (
	vgg11, vgg11BN = vgg("vgg11", "A", 1, 1, 2, 2, 2)
	vgg13, vgg13BN = vgg("vgg13", "B", 2, 2, 2, 2, 2)
	vgg16, vgg16BN = vgg("vgg16", "D", 2, 2, 3, 3, 3)
	vgg19, vgg19BN = vgg("vgg19", "E", 2, 2, 4, 4, 4)
)

// vgg returns a column as it is, and with batch normalisation after each convolution. The
// latter's classifier starts with small weights, as in torchvision.
func vgg(name, column string, n ...int) (plain, normalised Model) {
	plain, normalised = vggWith(name, nn.ReLU{}, nn.He, n), vggWith(name+"-bn", relu(nn.BatchNorm{}), nn.Gaussian(0.01, 0), n)
	plain.Doc = "VGG (2014), column " + column + "; " + name + "/4 has a quarter of the convolutions' channels; 224×224 images"
	normalised.Doc = name + " with batch normalisation"
	plain.Defaults, normalised.Defaults = balanced(0.02), batchNormalised(0.1, 2)
	return plain, normalised
}

func vggWith(name string, activation nn.Layer, classifier nn.Init, n []int) Model {
	convs := func(n, out int) nn.Chain {
		return slices.Repeat(nn.Chain{nn.Conv{Out: out, Kernel: 3, Pad: 1}, activation}, n)
	}
	divided := func(d, classes int) nn.Chain {
		return nn.Chain{
			convs(n[0], 64/d), halve, convs(n[1], 128/d), halve, convs(n[2], 256/d), halve,
			convs(n[3], 512/d), halve, convs(n[4], 512/d), halve,
			nn.Flatten{},
			nn.Chain{hidden(4096), hidden(4096), nn.Linear{Out: classes}}.Initialised(classifier),
		}.Initialised(nn.He)
	}
	return Model{
		Name:     name,
		Input:    nn.Shape{C: 1, H: 224, W: 224},
		Layers:   func(classes int) nn.Chain { return divided(1, classes) },
		Divisors: []int{2, 4, 8, 16, 32, 64},
		Divided:  divided,
		Names: Names{Sections: true, Marker: `(^|\.)(features\.0|pre_logits\.fc1)$`, Renames: []Rename{ // timm's
			{`^pre_logits\.fc1$`, "classifier.0"},
			{`^pre_logits\.fc2$`, "classifier.3"},
			{`^head\.fc$`, "classifier.6"},
		}},
	}
}

var halve = nn.MaxPool{Kernel: 2}

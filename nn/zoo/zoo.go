// Package zoo has the networks that Convoy trains by name. A model is one file: its table,
// written as in its paper, its default hyperparameters, and the names of its layers in other
// programs. To add one, write that file and add its name to All. A test of package models
// compares every layer with the papers' figures.
//
// The package only describes. It lies below package job, which reads the defaults, so a job
// file resolves the same way in every program. With a registry that package models fills, a
// program that imports only job would get other recipes. Other programs use this package
// through package models.
package zoo

import (
	"regexp"

	"convoy/nn"
)

// All lists the models in the order in which they are shown.
var All = []Model{
	leNet, leNetReLU, leNet5, leNet5Trained, alexNet, alexNet2012, vgg11, vgg13, vgg16, vgg19, nin, googLeNet,
	leNetBN, vgg11BN, vgg13BN, vgg16BN, vgg19BN,
	resNet18, resNet34, resNet50, resNet20, resNet32, resNet56, bookResNet18, denseNet121, bookDenseNet, mobileNetV2,
	mobileNetV3Small, mobileNetV3Large, mobileNetV4Small, mobileNetV4Medium, efficientNetB0,
	convNeXtAtto, convNeXtTiny, dinoV2Small, dinoV2Base,
}

// Find returns the model with a name.
func Find(name string) (_ Model, ok bool) {
	for _, m := range All {
		if m.Name == name {
			return m, true
		}
	}
	return Model{}, false
}

// Model is a named network.
type Model struct {
	Name   string
	Doc    string                     // one line
	Layers func(classes int) nn.Chain // the network for a number of classes
	Input  nn.Shape                   // the size in the paper; others can work too
	Patch  int                        // the sides of images must be multiples of it; 0 if any size will do

	// Low and High are what the pixel values 0 and 255 become, if the paper defines a
	// range. Smaller images then get a border of pixel value 0 up to the size of Input.
	// If both are 0, the range is 0 to 1 and there is no border.
	Low, High float32

	// Divided is the network with the convolutions' channels divided by one of Divisors.
	// Both are nil if there are no such variants.
	Divided  func(divisor, classes int) nn.Chain
	Divisors []int

	// Auxiliary is the network with its auxiliary classifiers, nil if it has none.
	Auxiliary func(classes int) nn.Chain

	Defaults Defaults
	HardData Defaults // replaces Defaults for colour images and small data sets, unless it is zero
	Names    Names

	Pretrained Pin    // zero if the model has no pinned weights
	Scales     Scales // zero if ResNet's rates of fine-tuning suit the model
	// Probe says that the features of its pretrained backbone are good as they are. By default only
	// the head trains then, which must be an nn.StandardizedLinear: see job/rules_probe.go.
	Probe bool
}

// Defaults are the settings with which a network learns in the default number of epochs. The
// strings are values of a job file's keys.
type Defaults struct {
	LR         float32 // for a batch of 256
	Momentum   float32
	ClipNorm   float32
	Schedule   string // a type without further keys
	Init       string
	Normalize  string
	Low, High  float32 // with Normalize "range"
	MicroBatch int     // the examples that a micro-batch should have at least; 0 if any number will do
}

// Plain is SGD at a constant rate. It applies to lists of layers too.
var Plain = Defaults{LR: 0.2, Schedule: "constant", Init: "auto", Normalize: "auto"}

func momentum(lr, clip float32, init string) Defaults {
	return Defaults{LR: lr, Momentum: 0.9, ClipNorm: clip, Schedule: "cosine", Init: init, Normalize: "dataset"}
}

// balanced returns the defaults for a network without normalisation.
func balanced(lr float32) Defaults { return momentum(lr, 1, "balanced") }

// batchNormalised returns the defaults for a network with batch normalisation. The deepest ones
// start with large gradients, and hardly learn if these are clipped much.
func batchNormalised(lr, clip float32) Defaults {
	d := momentum(lr, clip, "auto")
	d.MicroBatch = 16
	return d
}

// Names says how other programs name a model's layers. Package weights applies Renames and Order
// to every file, since it may load a file into another network than the one it was made for.
type Names struct {
	// Timm is the network's architecture in timm's config.json. Transformers describes it as
	// Transformers' config.json does, in the words of package hub. Each is "" unless that
	// network computes the same as this one.
	Timm, Transformers string
	// ToTimm and ToTransformers turn the names of an export's layers into those of that library, if
	// they differ. Renames and Order must undo them.
	ToTimm, ToTransformers []Rename
	// Sections says that torchvision names the numbered layers features.N and classifier.N.
	Sections bool
	// Backbone is the prefix that an export gives all layers but the last.
	Backbone string
	// Renames turn other names into the model's own.
	Renames []Rename
	// Marker is a regular expression. If it is set, Renames apply only to files in which the
	// name of a layer matches it.
	Marker string
	// ExtraEpsilon is how much larger the epsilon of batch normalisation is in the network whose
	// names need Renames. It is added to that network's running variances.
	ExtraEpsilon float32
	// Order replaces words by numbers that sort the layers, in files that have a layer First.
	First string
	Order []Rename
}

// A Rename replaces the matches of a regular expression, as regexp's ReplaceAllString does.
type Rename struct{ Pattern, With string }

// Renamer returns a function that applies renames to a name, one after the other.
func Renamer(renames []Rename) func(name string) string {
	patterns := make([]*regexp.Regexp, len(renames))
	for i, r := range renames {
		patterns[i] = regexp.MustCompile(r.Pattern)
	}
	return func(name string) string {
		for i, p := range patterns {
			name = p.ReplaceAllString(name, renames[i].With)
		}
		return name
	}
}

// relu is a layer followed by ReLU.
func relu(l nn.Layer) nn.Chain { return nn.Chain{l, nn.ReLU{}} }

// named gives a layer the name that it has in other programs' files.
func named(name string, l nn.Layer) nn.Named { return nn.Named{Name: name, Layer: l} }

// block is a torch.nn.Sequential within a network.
func block(layers ...nn.Layer) nn.Block { return nn.Block{Layers: layers} }

// conv is a convolution before a normalisation: without a bias, and padded so that only the
// stride shrinks the maps.
func conv(out, kernel, stride int) nn.Conv {
	return nn.Conv{Out: out, Kernel: kernel, Stride: stride, Pad: kernel / 2, NoBias: true}
}

// imageNet is the input of the networks that were made for that set.
var imageNet = nn.Shape{C: 3, H: 224, W: 224}

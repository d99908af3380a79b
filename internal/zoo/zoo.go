// Package zoo defines the network architectures that Convoy trains by name. A
// [Model] holds an architecture's layers, its default hyperparameters, and the
// names that other libraries give its layers. Start reading with Model in
// zoo.go; resnet.go is a typical architecture.
//
// Each architecture has one file, and its layers are written like the table in
// its paper. To add a model, write that file and add the model to All. A test
// in package models compares every layer with the papers' figures: run go test
// ./internal/zoo ./models.
//
// The package contains only descriptions. Package job imports it and reads the
// defaults directly, so a job file resolves the same way in every program. If
// package models filled a registry instead, a program that imports only job
// would resolve jobs differently. Programs outside Convoy use this package
// through package models.
package zoo

import (
	"regexp"

	"convoy/nn"
)

// All lists the built-in models in display order.
var All = []Model{
	leNet, leNetReLU, leNet5, leNet5TrainableRBFCentres, alexNet, alexNet2012, vgg11, vgg13, vgg16, vgg19, networkInNetwork, googLeNet,
	leNetBN, vgg11BN, vgg13BN, vgg16BN, vgg19BN,
	resNet18, resNet34, resNet50, resNet20, resNet32, resNet56, d2lResNet18, denseNet121, d2lDenseNet, mobileNetV2,
	mobileNetV3Small, mobileNetV3Large, mobileNetV4Small, mobileNetV4Medium, efficientNetB0,
	convNeXtAtto, convNeXtTiny, dinoV2Small, dinoV2Base,
}

// Find returns the built-in model with the given name, and reports whether it
// exists.
func Find(name string) (_ Model, ok bool) {
	for _, m := range All {
		if m.Name == name {
			return m, true
		}
	}
	return Model{}, false
}

// A Model describes a named network architecture: its layers, its input, its
// default hyperparameters and its pretrained weights. The built-in Models are
// shared, and must not be modified.
type Model struct {
	Name string
	// Doc is a one-line description of the model for users.
	Doc string
	// Layers returns the model's layers for the given number of classes.
	Layers func(classes int) nn.Chain
	// Input is the input shape that the model's paper uses. Other image sizes
	// can work too.
	Input nn.Shape
	// Patch is a vision transformer's patch size in pixels; the image's height
	// and width must be multiples of it. It is 0 for models without this
	// constraint.
	Patch int

	// Low and High are the input values to which the pixel values 0 and 255 are
	// mapped, if the model's paper defines such a range. Smaller images are
	// then padded with pixel value 0 to the size of Input. If Low and High are
	// both 0, the range is 0 to 1 and images are not padded.
	Low, High float32

	// Divided returns the layers of a narrower variant of the model, whose
	// convolutions have their channel counts divided by divisor. Divisors lists
	// the allowed divisors. Both fields are nil if the model has no narrower
	// variants.
	Divided  func(divisor, classes int) nn.Chain
	Divisors []int

	// Auxiliary returns the model's layers including its auxiliary classifiers,
	// as in GoogLeNet. It is nil if the model has no auxiliary classifiers.
	Auxiliary func(classes int) nn.Chain

	Defaults Defaults
	// HardData holds the default hyperparameters for colour images and for
	// small data sets. If HardData is zero, Defaults applies to those data sets
	// too.
	HardData Defaults
	Names    Names

	// Pretrained identifies the model's pretrained weights on Hugging Face. It
	// is zero if the model has none.
	Pretrained Pin
	// Scales holds measurements of the pretrained model from which its
	// fine-tuning learning rates are derived. It is zero if ResNet's learning
	// rates suit the model.
	Scales Scales
	// Probe is true if the model is fine-tuned by linear probing by default:
	// the pretrained backbone's features are good as they are, so only the head
	// is trained. The head must be an nn.StandardizedLinear; see
	// job/rules_probe.go.
	Probe bool
}

// Defaults are a model's default hyperparameters, with which it learns in the
// default number of epochs. The string fields hold values of the corresponding
// job-file keys.
type Defaults struct {
	// LR is the default learning rate for a batch size of 256.
	LR       float32
	Momentum float32
	ClipNorm float32
	// Schedule is the type of the default learning rate schedule, such as
	// "cosine". The type must need no further settings.
	Schedule  string
	Init      string
	Normalize string
	// Low and High are the input values to which the pixel values 0 and 255 are
	// mapped if Normalize is "range".
	Low, High float32
	// MicroBatch is the recommended minimum number of examples in a
	// micro-batch, which matters for batch normalisation. 0 means no minimum.
	MicroBatch int
}

// PlainSGDDefaults holds the default hyperparameters for SGD without momentum at a
// constant learning rate. They also apply to networks that a job file defines
// as a list of layers.
var PlainSGDDefaults = Defaults{LR: 0.2, Schedule: "constant", Init: "auto", Normalize: "auto"}

func momentumSGDDefaults(lr, clipNorm float32, init string) Defaults {
	return Defaults{LR: lr, Momentum: 0.9, ClipNorm: clipNorm, Schedule: "cosine", Init: init, Normalize: "dataset"}
}

// balancedInitDefaults returns the default hyperparameters for a network
// without normalisation layers: SGD with momentum, gradients clipped to norm 1,
// and the weight initialisation job.InitBalanced.
func balancedInitDefaults(lr float32) Defaults { return momentumSGDDefaults(lr, 1, "balanced") }

// batchNormDefaults returns the default hyperparameters for a network with
// batch normalisation. The deepest networks need a large clipNorm: they start
// with large gradients, and hardly learn if these are clipped much.
func batchNormDefaults(lr, clipNorm float32) Defaults {
	d := momentumSGDDefaults(lr, clipNorm, "auto")
	d.MicroBatch = 16
	return d
}

// Names describes how other libraries (timm, torchvision, Transformers) name a
// model and its layers, for importing and exporting weights. Package weights
// tries the Renames and Order of all models on every weights file, because a
// file may be loaded into a different network than the one it was made for.
type Names struct {
	// Timm is the model's architecture name in timm's config.json. Transformers
	// identifies the model in the config.json of Hugging Face Transformers, in
	// the notation of package hub. Each field is empty unless that library's
	// network computes the same function as this model.
	Timm, Transformers string
	// ToTimm and ToTransformers convert Convoy's layer names to those of timm
	// and Transformers when weights are exported. They are empty if the names
	// are the same. Renames and Order must reverse them on import.
	ToTimm, ToTransformers []Rename
	// Sections is true if torchvision divides the model's numbered layers into
	// two modules, named features.N and classifier.N, as in VGG.
	Sections bool
	// Backbone is the prefix, such as "dinov2.", that exported weights add to
	// the name of every layer except the last.
	Backbone string
	// Renames convert the layer names in another library's weights file to this
	// model's own layer names.
	Renames []Rename
	// Marker is a regular expression that recognises another library's weights
	// files. If Marker is set, Renames apply only to files in which some layer
	// name matches it.
	Marker string
	// ExtraEpsilon is the amount by which batch normalisation's epsilon in the
	// other library's network exceeds this model's. When a weights file is
	// imported with Renames, ExtraEpsilon is added to the file's running
	// variances to compensate.
	ExtraEpsilon float32
	// First and Order determine the order of the layers in an imported weights
	// file. If the file has a layer named First, the renames in Order replace
	// words in the layer names by numbers, so that sorting the names gives the
	// execution order.
	First string
	Order []Rename
}

// A Rename is a rule for converting layer names: it replaces each match of the
// regular expression Pattern by With, as regexp's ReplaceAllString does.
type Rename struct{ Pattern, With string }

// NewRenamer compiles the renames, and returns a function that applies them to a
// layer name in order.
func NewRenamer(renames []Rename) func(name string) string {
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

// withReLU returns the layer l followed by a ReLU.
func withReLU(l nn.Layer) nn.Chain { return nn.Chain{l, nn.ReLU{}} }

// named gives the layer l a name, which should match the layer's name in other
// libraries' weights files.
func named(name string, l nn.Layer) nn.Named { return nn.Named{Name: name, Layer: l} }

// sequential groups layers into a nested module, like torch.nn.Sequential.
func sequential(layers ...nn.Layer) nn.Block { return nn.Block{Layers: layers} }

// samePaddedConvNoBias returns a convolution for use before a normalisation layer.
// It has no bias, and has "same" padding, so only the stride shrinks the
// feature maps.
func samePaddedConvNoBias(outChannels, kernel, stride int) nn.Conv {
	return nn.Conv{Out: outChannels, Kernel: kernel, Stride: stride, Pad: kernel / 2, NoBias: true}
}

// imageNetInputShape is the input shape of the networks that were designed for
// ImageNet.
var imageNetInputShape = nn.Shape{C: 3, H: 224, W: 224}

package zoo

import "strings"

// DefaultPretrainedModel is the name of the model that a job uses if it asks for
// pretrained weights without naming a model.
const DefaultPretrainedModel = "resnet18"

// A Pin identifies an exact version of pretrained weights on Hugging Face. A
// job that sets model.pretrained downloads these weights.
type Pin struct {
	Repository, Commit string
	// SHA256 is the expected hash of model.safetensors. The hash alone decides
	// whether a download is accepted, whichever server sent the file.
	SHA256 string
	// Licence is the licence of the pretrained weights, as their model card
	// states it.
	Licence string
	// Input is the preprocessing that the files of the commit specify, as
	// job-file settings with spaces between them. Jobs take it from here, so
	// a mirror or a cache with other files cannot change them.
	Input string
}

// These are the values of Pin.Input.
const (
	imageNetInput = "input.resize=224 input.fit=crop input.crop_pct=0.875 input.filter=bicubic input.normalize=imagenet"
	resNetA1Input = "input.resize=224 input.fit=crop input.crop_pct=0.95 input.filter=bicubic input.normalize=imagenet"
	dinoV2Input   = "input.resize=224 input.fit=crop input.crop_pct=0.875 input.filter=bicubic input.crop_rounding=down input.normalize=imagenet"
)

// InputSettings returns the settings of Input, such as "input.resize=224".
func (p Pin) InputSettings() []string { return strings.Fields(p.Input) }

// Address returns the location of the pretrained weights as
// "repository@commit", the format of the job-file key model.weights.
func (p Pin) Address() string { return p.Repository + "@" + p.Commit }

// withPretrainedWeights returns a copy of the model with its pretrained weights,
// and with its architecture names in the config.json files of timm and
// Transformers.
func (m Model) withPretrainedWeights(timmArchitecture, transformersArchitecture string, pin Pin) Model {
	m.Names.Timm, m.Names.Transformers, m.Pretrained = timmArchitecture, transformersArchitecture, pin
	return m
}

// Scales holds measured magnitudes of a pretrained network's features and
// gradients, from which job/rules_scaled.go derives the learning rates for
// fine-tuning. The rates must be adapted, because the size of Adam's steps does
// not depend on the size of the weights or features.
type Scales struct {
	// Features is the mean L2 norm of the pretrained network's embedding (the
	// head's input) for photos of 224 pixels. SmallFeatures is the same norm
	// for photos of 64 pixels. ResNet-18 has 7.5 and 14.
	Features, SmallFeatures float64
	// Sensitivity is how much one Adam step in the backbone changes the loss,
	// relative to ResNet-18. It is measured as the L1 norm of the gradient,
	// with frozen batch normalisation statistics, photos of 128 pixels, and a
	// random head scaled to give logits of the same size in each network.
	Sensitivity float64
}

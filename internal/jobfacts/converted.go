package jobfacts

import "encoding/json"

// This file describes a PyTorch module that the Python package has translated into layers.
// docs/reference/pytorch.md describes the folder that it writes.

// ModuleKey marks the config.json of such a folder. Its value is the ModuleVersion of the folder's format.
const (
	ModuleKey     = "convoy_module"
	ModuleVersion = 1
)

// ModuleConfig is the content of that config.json.
type ModuleConfig struct {
	Layers json.RawMessage `json:"layers"` // as in model.layers
	Freeze []string        `json:"freeze"` // as in model.freeze
	Input  []string        `json:"input"`  // settings such as input.resize=224
	// Shape has the channels, height and width for which the module was translated.
	Shape      [3]int `json:"input_size"`
	Classes    int    `json:"num_classes"`
	Pretrained bool   `json:"pretrained"`
	// LogSoftmax says that the module ends in one, which Layers leave out.
	LogSoftmax bool `json:"log_softmax"`
	// Exact forbids other shapes and classes, because the module is waiting for the trained weights.
	Exact bool `json:"exact"`
	// Ready says that the job's own keys describe the user's tensors, so no default may change the input.
	Ready bool `json:"ready"`
	// Script says that the job replaces a training loop, whose batches it keeps.
	Script           bool     `json:"script"`
	UpdateStatistics []string `json:"update_statistics"` // as in model.update_statistics
	// UnknownNormalisation says that the weights are trained, but Input has only a guess for their normalisation.
	UnknownNormalisation bool `json:"unknown_normalisation"`
}

// RepeatsGrey reports whether images with these channels are repeated for the module's three. Otherwise
// weights.Load changes the shape of the first kernels, which an Exact module forbids.
func (n ModuleConfig) RepeatsGrey(channels int) bool {
	return n.Exact && n.Shape[0] == 3 && channels == 1
}

// HasOutputsFor reports whether the module's last layer suits a number of classes. binary says that each
// image has one of two classes, for which one output is enough.
func (n ModuleConfig) HasOutputsFor(classes int, binary bool) bool {
	return n.Classes == classes || n.Classes == 1 && binary
}

// ModuleMeasures are the sizes within a network from which its learning rates follow.
type ModuleMeasures struct {
	// FanIn is the most inputs of an output that no normalisation follows, except in the last layer.
	FanIn int
	// Features and Sensitivity are those of zoo.Scales, for the job's own images. They are measured
	// only in pretrained weights.
	Features, Sensitivity float64
}

// Package outputs relates the last layer of a network to the answers of its job, where PyTorch's
// conventions differ from Convoy's.
//
//	logit.go  one logit for two classes
//	units.go  a regression head that answers in other units
package outputs

import (
	"slices"
	"strings"

	"convoy/job"
	"convoy/nn"
)

// logitName names the layer that turns one logit z into the scores −z/2 and z/2. Their softmax is the
// sigmoid of z, so cross-entropy is PyTorch's BCEWithLogitsLoss, and all other code sees two classes.
// Unlike 0 and z, both scores depend on the image, so both classes have a class activation map.
const logitName = "one_logit"

// logitLayer returns that layer for the logit of class 0 or 1.
func logitLayer(class int) job.Layer {
	scores := nn.Chain{nn.Multiply{Factor: -0.5}, nn.Multiply{Factor: -0.5}}
	scores[class] = nn.Multiply{Factor: 0.5}
	return job.List(nn.Chain{nn.Named{Name: logitName, Layer: nn.Concat{Layers: scores}}})[0]
}

// WithLogit returns layers that end in one value as a network of two classes. The value is the logit of a
// class, or after a final sigmoid its probability.
func WithLogit(layers []job.Layer, class int) []job.Layer {
	layers = slices.Clone(layers)
	last := len(layers) - 1
	for last > 0 && layers[last].Type == "flatten" {
		last--
	}
	if layers[last].Type == "sigmoid" {
		layers = layers[:last]
	}
	return append(layers, logitLayer(class))
}

// LogitOf returns the class that WithLogit was given. ok is false for other layers.
func LogitOf(layers []job.Layer) (class int, ok bool) {
	if len(layers) == 0 {
		return 0, false
	}
	class = slices.Index([]job.Layer{logitLayer(0), logitLayer(1)}, layers[len(layers)-1])
	return class, class >= 0
}

// Count returns the number of values that a network's head computes: 1 after WithLogit, else net.Classes.
func Count(net *nn.Net) int {
	if layers := net.Layers(); strings.HasPrefix(layers[len(layers)-1].Name+".", logitName+".") {
		return 1
	}
	return net.Classes()
}

// Package outputs converts between a network's last layer and a job's
// predictions, in the two cases where PyTorch's conventions differ from
// Convoy's:
//
//   - logit.go handles binary classifiers with a single logit, which Convoy
//     treats as networks with two classes.
//   - units.go rescales a [Head], such as between standardised targets and
//     the user's original units.
//
// This package is tested through its callers:
//
//	go test ./weights ./internal/modelfile ./train/...
package outputs

import (
	"slices"
	"strings"

	"convoy/job"
	"convoy/nn"
)

// logitToTwoClassLayerName is the name of the layer that turns a binary classifier's
// single logit z into the two class scores −z/2 and z/2. The softmax of these
// scores is the sigmoid of z, so cross-entropy equals PyTorch's
// BCEWithLogitsLoss, and all other code sees two classes. Unlike the scores 0
// and z, both depend on the image, so both classes have a class activation map.
const logitToTwoClassLayerName = "one_logit"

// singleLogitToTwoClassLayer returns the layer that turns a single logit z into
// two class scores: z/2 for the given class, which is 0 or 1, and −z/2 for the
// other class.
func singleLogitToTwoClassLayer(class int) job.Layer {
	scores := nn.Chain{nn.Multiply{Factor: -0.5}, nn.Multiply{Factor: -0.5}}
	scores[class] = nn.Multiply{Factor: 0.5}
	return job.List(nn.Chain{nn.Named{Name: logitToTwoClassLayerName, Layer: nn.Concat{Layers: scores}}})[0]
}

// WithSingleLogitHead converts a binary classifier with a single output into a network
// with two class scores, by appending a layer. The single output must be the
// logit of the given class, 0 or 1. If the layers end in a sigmoid, WithSingleLogitHead
// removes the sigmoid to get the logit.
func WithSingleLogitHead(layers []job.Layer, class int) []job.Layer {
	return append(WithoutFinalSigmoid(layers), singleLogitToTwoClassLayer(class))
}

// WithoutFinalSigmoid returns a copy of the layers that ends in logits, if they end in a
// sigmoid, and otherwise a copy of all of them.
func WithoutFinalSigmoid(layers []job.Layer) []job.Layer {
	layers = slices.Clone(layers)
	last := len(layers) - 1
	for last > 0 && layers[last].Type == "flatten" {
		last--
	}
	if layers[last].Type == "sigmoid" {
		layers = layers[:last]
	}
	return layers
}

// SingleLogitClass reports whether layers are a binary classifier with a single logit,
// as WithSingleLogitHead returns it. If so, class is the class (0 or 1) whose logit the
// network computes.
func SingleLogitClass(layers []job.Layer) (class int, ok bool) {
	if len(layers) == 0 {
		return 0, false
	}
	class = slices.Index([]job.Layer{singleLogitToTwoClassLayer(0), singleLogitToTwoClassLayer(1)}, layers[len(layers)-1])
	return class, class >= 0
}

// SingleLogitOf is SingleLogitClass for the layers that a network is built from.
func SingleLogitOf(layers nn.Chain) (class int, ok bool) {
	if named, is := layers[len(layers)-1].(nn.Named); !is || named.Name != logitToTwoClassLayerName {
		return 0, false
	}
	return SingleLogitClass(job.List(layers[len(layers)-1:]))
}

// NumHeadOutputs returns the number of values that a network's head computes: 1 for a
// binary classifier with a single logit (see WithSingleLogitHead), and otherwise the
// number of classes.
func NumHeadOutputs(net *nn.Net) int {
	if layers := net.Layers(); strings.HasPrefix(layers[len(layers)-1].Name+".", logitToTwoClassLayerName+".") {
		return 1
	}
	return net.Classes()
}

// Package onepass computes the class scores and the embeddings (features) of
// images in one forward pass. Both results are bit-identical to those of
// nn.Run. Create an Inference with New, and give each goroutine its own Run.
//
// Most networks end in a fully connected layer whose input is the embedding.
// For such a network, the forward pass stops at the embedding, and a second
// network that consists of only the last layer computes the scores. Other
// networks, and networks that use test-time augmentation, need two forward
// passes.
package onepass

import (
	"slices"

	"convoy/kernels"
	"convoy/nn"
)

// An Inference extends nn.Inference with a separate copy of the network's last
// layer, which computes class scores from embeddings. Goroutines may share an
// Inference.
type Inference struct {
	*nn.Inference
	// classifierHead is the network's last layer as a network of its own. It is
	// nil if scores and embeddings need separate forward passes.
	classifierHead *nn.Inference
}

// New prepares net for prediction with the given parameters and test-time
// augmentations, like net.NewInference. Where possible, it also prepares the
// last layer for computing scores from embeddings.
func New(net *nn.Net, params []float32, views nn.Views) Inference {
	f := Inference{Inference: net.NewInference(params, views)}
	if views == (nn.Views{}) {
		f.classifierHead = newHeadInference(net, params)
	}
	return f
}

// newHeadInference returns a network that consists of only net's final fully
// connected layer. It returns nil if running such a layer on the embeddings
// would not reproduce net's scores bit for bit.
func newHeadInference(net *nn.Net, params []float32) *nn.Inference {
	layers := net.Layers()
	last := layers[len(layers)-1]
	if slices.ContainsFunc(layers, func(l nn.Info) bool { return l.Stages != nil }) {
		// This network's scores use kernels that are vectorised across images.
		// Its embeddings may use other kernels, which round differently.
		return nil
	}
	var layer nn.Layer
	switch last.Type {
	case "linear":
		layer = nn.Linear{Out: net.Classes(), NoBias: last.Params == last.Linear.I*net.Classes()}
	case "standardized_linear":
		layer = nn.StandardizedLinear{Out: net.Classes()}
	default:
		return nil
	}
	head, err := nn.Build(nn.Chain{layer}, nn.Shape{C: last.Linear.I, H: 1, W: 1}, nn.Options{})
	if err != nil {
		return nil
	}
	return head.NewInference(params[len(params)-head.NumParams():], nn.Views{})
}

// A Run extends nn.Run with a method that computes class scores and embeddings
// together. It is not safe for concurrent use.
type Run struct {
	*nn.Run
	classifierHead *nn.Run
}

// NewRun returns a Run with its own buffers, which computes scores and
// embeddings on the given thread pool.
func (f Inference) NewRun(pool *kernels.Pool) Run {
	r := Run{Run: f.Inference.NewRun(pool)}
	if f.classifierHead != nil {
		r.classifierHead = f.classifierHead.NewRun(pool)
	}
	return r
}

// ScoresAndFeatures computes the class scores and the embeddings of images, with the same
// results as calling Scores and Features. It runs the backbone only once if the
// network allows that.
func (r Run) ScoresAndFeatures(images, scores, features []float32) {
	r.Features(images, features)
	if r.classifierHead != nil {
		r.classifierHead.Scores(features, scores)
	} else {
		r.Scores(images, scores)
	}
}

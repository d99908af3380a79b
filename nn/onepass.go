package nn

import (
	"slices"

	"convoy/kernels"
)

// This file computes the class scores and the embeddings (features) of
// images in one forward pass. Both results are bit-identical to those of
// nn.Run. Create a OnePass with NewOnePass, and give each goroutine its own OnePassRun.
//
// Most networks end in a fully connected layer whose input is the embedding.
// For such a network, the forward pass stops at the embedding, and a second
// network that consists of only the last layer computes the scores. Other
// networks, and networks that use test-time augmentation, need two forward
// passes.

// An OnePass extends nn.Inference with a separate copy of the network's last
// layer, which computes class scores from embeddings. Goroutines may share an
// Inference.
type OnePass struct {
	*Inference
	// classifierHead is the network's last layer as a network of its own. It is
	// nil if scores and embeddings need separate forward passes.
	classifierHead *Inference
}

// NewOnePass prepares net for prediction with the given parameters and test-time
// augmentations, like net.NewInference. Where possible, it also prepares the
// last layer for computing scores from embeddings.
func NewOnePass(net *Net, params []float32, views Views) OnePass {
	f := OnePass{Inference: net.NewInference(params, views)}
	if views == (Views{}) {
		f.classifierHead = newHeadInference(net, params)
	}
	return f
}

// newHeadInference returns a network that consists of only net's final fully
// connected layer. It returns nil if running such a layer on the embeddings
// would not reproduce net's scores bit for bit.
func newHeadInference(net *Net, params []float32) *Inference {
	layers := net.Layers()
	last := layers[len(layers)-1]
	if slices.ContainsFunc(layers, func(l Info) bool { return l.Stages != nil }) {
		// This network's scores use kernels that are vectorised across images.
		// Its embeddings may use other kernels, which round differently.
		return nil
	}
	var layer Layer
	switch last.Type {
	case "linear":
		layer = Linear{Out: net.Classes(), NoBias: last.Params == last.Linear.I*net.Classes()}
	case "standardized_linear":
		layer = StandardizedLinear{Out: net.Classes()}
	default:
		return nil
	}
	head, err := Build(Chain{layer}, Shape{C: last.Linear.I, H: 1, W: 1}, Options{})
	if err != nil {
		return nil
	}
	return head.NewInference(params[len(params)-head.NumParams():], Views{})
}

// A OnePassRun extends nn.Run with a method that computes class scores and embeddings
// together. It is not safe for concurrent use.
type OnePassRun struct {
	*Run
	classifierHead *Run
}

// NewRun returns a OnePassRun with its own buffers, which computes scores and
// embeddings on the given thread pool.
func (f OnePass) NewRun(pool *kernels.Pool) OnePassRun {
	r := OnePassRun{Run: f.Inference.NewRun(pool)}
	if f.classifierHead != nil {
		r.classifierHead = f.classifierHead.NewRun(pool)
	}
	return r
}

// ScoresAndFeatures computes the class scores and the embeddings of images, with the same
// results as calling Scores and Features. It runs the backbone only once if the
// network allows that.
func (r OnePassRun) ScoresAndFeatures(images, scores, features []float32) {
	r.Features(images, features)
	if r.classifierHead != nil {
		r.classifierHead.Scores(features, scores)
	} else {
		r.Scores(images, scores)
	}
}

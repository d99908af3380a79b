// Package onepass computes the scores and the features of images together. Both are bit-identical to
// those of nn.Run.
//
// Most networks end in a fully connected layer that takes their features. For them the pass stops at
// the features, and a network of only that layer gives the scores. Other networks, and those that
// average several views, need two passes.
package onepass

import (
	"slices"

	"convoy/kernels"
	"convoy/nn"
)

// Inference is an nn.Inference with its last layer.
type Inference struct {
	*nn.Inference
	classifierHead *nn.Inference // nil if two passes are needed
}

// New is net.NewInference.
func New(net *nn.Net, params []float32, views nn.Views) Inference {
	f := Inference{Inference: net.NewInference(params, views)}
	if views == (nn.Views{}) {
		f.classifierHead = newHeadInference(net, params)
	}
	return f
}

// newHeadInference returns the last layer as a network, or nil if that would not give the same scores.
func newHeadInference(net *nn.Net, params []float32) *nn.Inference {
	layers := net.Layers()
	last := layers[len(layers)-1]
	if slices.ContainsFunc(layers, func(l nn.Info) bool { return l.Stages != nil }) {
		return nil // features are computed without the lanes, which round differently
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

// A Run is an nn.Run that can compute both results.
type Run struct {
	*nn.Run
	classifierHead *nn.Run
}

// NewRun returns a Run that computes on pool.
func (f Inference) NewRun(pool *kernels.Pool) Run {
	r := Run{Run: f.Inference.NewRun(pool)}
	if f.classifierHead != nil {
		r.classifierHead = f.classifierHead.NewRun(pool)
	}
	return r
}

// Both is Scores and Features.
func (r Run) Both(images, scores, features []float32) {
	r.Features(images, features)
	if r.classifierHead != nil {
		r.classifierHead.Scores(features, scores)
	} else {
		r.Scores(images, scores)
	}
}

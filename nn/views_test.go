package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/golden"
	"convoy/kernels"
)

// The six views of airbench, written out, give the scores and the loss of a Viewer.
func TestViews(t *testing.T) {
	net, err := Build(Chain{Flatten{}, Linear{Out: 3}, Tanh{}}, Shape{1, 2, 3}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(2)
	defer pool.Close()
	pass, params := net.NewPass(pool), make([]float32, net.NumParams())
	net.Init(1, params)
	views := []float32{
		.1, .2, .3, .4, .5, .6, .3, .2, .1, .6, .5, .4,
		.1, .1, .2, .1, .1, .2, .2, .1, .1, .2, .1, .1,
		.5, .6, .6, .5, .6, .6, .6, .6, .5, .6, .6, .5,
	}
	each, want := make([]float32, 6*3), make([]float32, 3)
	pass.Examine(params, views, nil, nil, each)
	for i, score := range each {
		want[i%3] += score / []float32{4, 8, 8}[i/6]
	}
	v, b := pass.Viewer(Views{Flip: true, Shift: 1}), Batch{Images: views[:6], Labels: []int32{1}}
	got, losses := make([]float32, 3), make([]float64, 2)
	v.Examine(params, b.Images, b.Labels, losses[:1], got)
	golden.Near(t, "scores", got, want, 1e-6)
	kernels.SoftmaxCrossEntropy(pool, 3, want, b.Labels, losses[1:], nil)
	if sums := v.EvaluateBlocks(params, []int{0, 1}, slices.Values([]Batch{b})); sums.Loss != losses[0] || math.Abs(losses[0]-losses[1]) > 1e-6 {
		t.Errorf("an evaluation has loss %v, Examine %v, want %v", sums.Loss, losses[0], losses[1])
	}
}

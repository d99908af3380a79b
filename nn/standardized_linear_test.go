package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/numeric/tree"
	"convoy/internal/test/golden"
)

func TestStandardizedLinearMeasuresItsInputs(t *testing.T) {
	net := build(t, Chain{StandardizedLinear{Out: 2}}, Shape{2, 1, 1})
	params, grad := initial(net), make([]float32, net.NumParams())
	copy(params[6:], []float32{2, 0, 9, 5}) // the second mean is not measured yet
	b := Batch{Images: []float32{1, 10, 2, 20, 6, 30}, Labels: []int32{0, 1, 0}, Cuts: []int{0, 0, 1, 2, 3}}
	net.NewPass(pool(t, 1)).Gradient(params, b, grad)
	if want := []float32{9, 60, 1 + 0 + 16, 3 * 5}; !slices.Equal(grad[6:], want) {
		t.Errorf("sums %v, want %v", grad[6:], want)
	}
}

// Two workers send the halves of the sum that one worker computes.
func TestStandardizedLinearAddsInTheTree(t *testing.T) {
	net := build(t, Chain{Linear{Out: 9}, StandardizedLinear{Out: 3}}, Shape{5, 1, 1})
	params, b := uniform(net.NumParams(), 1), batchOf(net, 37, 8)
	for i, v := range params {
		params[i] = v * v // variances are positive
	}
	sum := func(low, high int) []float32 {
		grad := make([]float32, len(params))
		net.NewPass(pool(t, 1)).Gradient(params, b.node(low, high), grad)
		return grad
	}
	halves := sum(0, 4)
	if tree.Add(halves, sum(4, 8)); !sameBits(halves, sum(0, 8)) {
		t.Error("the halves add up to other bits")
	}
}

func TestFoldedLinearComputesTheSame(t *testing.T) {
	in, l := Shape{2, 1, 1}, StandardizedLinear{Out: 2}
	params := []float32{1, -2, 0.5, 3, 0.25, -1, 2, -3, 4, 0.25}
	weights, bias := l.Fold(params[:4], params[4:6], params[6:8], params[8:])
	b := Batch{Images: []float32{3, -2.5}, Labels: []int32{0}, Cuts: []int{0, 1}}
	want := math.Log1p(math.Exp(2.25 + 1.25)) // the standardised inputs are 0.5 and 1, so the scores −1.25 and 2.25
	for name, c := range map[string]struct {
		layer  Layer
		params []float32
	}{"standardised": {l, params}, "folded": {Linear{Out: 2}, append(weights, bias...)}} {
		sums := build(t, Chain{c.layer}, in).NewPass(pool(t, 1)).Gradient(c.params, b, make([]float32, len(c.params)))
		if math.Abs(sums.Loss-want) > 1e-3 {
			t.Errorf("%s: loss %v, want %v", name, sums.Loss, want)
		}
	}
}

func TestGoldenStandardizedLinear(t *testing.T) {
	compareLayer(t, golden.Load(t, "testdata/standardized_linear.safetensors"), StandardizedLinear{Out: 5})
}

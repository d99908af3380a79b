package nn

import "testing"

// TestCutBehindDenseBlock: what a frozen block measures for the normalisation behind it must not
// outlast the computing of features.
func TestCutBehindDenseBlock(t *testing.T) {
	layer := Block{Chain{BatchNorm{}, ReLU{}, Conv{Out: 4, Kernel: 1}}}
	net, err := build(t, Chain{Named{"a", DenseBlock{Chain{layer, layer}}}, BatchNorm{}, Flatten{}, Linear{Out: 3}}, Shape{3, 4, 4}).Freeze("a")
	if err != nil {
		t.Fatal(err)
	}
	params, b, cut := initial(net), batchOf(net, 5, 1), net.Cut(true)
	want, got := make([]float32, len(params)), make([]float32, len(params))
	p := net.NewPass(pool(t, 1))
	p.Gradient(params, b, want)
	features := make([]float32, 5*cut.Shape.Len())
	p.LimitEvaluation(2)
	p.Viewer(Views{}).Features(params, true, b, []Cut{cut}, func(_, example, _ int, values []float32) {
		copy(features[example*len(values):], values)
	})
	p.StartAt(cut)
	b.Images = features
	p.Gradient(params, b, got)
	if cut.Operators != 1 || !sameBits(got, want) {
		t.Errorf("the gradient from %+v on differs", cut)
	}
}

package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/test/golden"
)

// With frozen statistics, the gradient is that of an evaluation's loss, as in PyTorch's eval mode.
func TestGivenStatistics(t *testing.T) {
	const want = "dda41400022dc6f082f3a02ebe3ddf5680f69f1ef796c65565157563a3a96e49"
	net, params := trainedModern(t)
	layout := net.Layout()
	for i := range layout {
		layout[i].Frozen = layout[i].Role == gradient.Statistic
	}
	net, err := net.WithLayout(layout)
	if err != nil {
		t.Fatal(err)
	}
	b, p := batchOf(net, 7, 4), net.NewPass(pool(t, 3))
	whole, left, right := slices.Clone(params), slices.Clone(params), slices.Clone(params)
	sums := net.NewPass(pool(t, 1)).Gradient(params, b, whole)
	golden.Near(t, "loss", []float32{float32(sums.Loss)}, []float32{float32(p.Evaluate(params, b).Loss)}, 1e-5)
	p.Gradient(params, b.node(0, 2), left)
	p.Gradient(params, b.node(2, 4), right)
	for i, v := range right {
		left[i] += v
	}
	if !sameBits(left, whole) {
		t.Error("the halves do not add up to the whole")
	}
	if got := digest.Of(floats.Bytes(whole)).String(); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	for _, x := range net.Tensors() {
		if x.Frozen {
			continue
		}
		// Along the tensor's own gradient, the loss rises by that gradient's length.
		g, length := whole[x.Offset:][:x.Len], 0.0
		for _, v := range g {
			length = math.Hypot(length, float64(v))
		}
		lossAt := func(distance float64) float64 {
			moved := slices.Clone(params)
			for i, v := range g {
				moved[x.Offset+i] += float32(distance * float64(v) / length)
			}
			return p.Evaluate(moved, b).Loss
		}
		if slope := (lossAt(1e-3) - lossAt(-1e-3)) / 2e-3; !(math.Abs(slope-length) < 0.01*length) {
			t.Errorf("the gradient of %s has length %v, differences give %v", x.Name, length, slope)
		}
	}
}

package nn

import (
	"math"
	"testing"

	"convoy/kernels"
)

// The numbers are PyTorch's cross_entropy with label_smoothing=0.125 and the targets
// [0.75, 0, 0.25] and [0, 0.5, 0.5].
func TestMixedCrossEntropyIsPyTorchs(t *testing.T) {
	r := runContext{pool: pool(t, 1), sharedTargets: &Targets{}, mixup: mixupState{secondLabels: []SecondLabel{{2, 0.25}, {1, 0.5}}}}
	losses, gy := make([]float64, 2), make([]float32, 6)
	hits := r.computeLoss(withClassWeights(kernels.SmoothedCrossEntropy(0.125)), 3, []float32{1, -2, 0.5, 0, 3, -1}, []int32{0, 2}, losses, gy)
	for i, want := range []float64{0.75980524, 2.10755057} {
		if math.Abs(losses[i]-want) > 1e-7 {
			t.Errorf("loss %d is %v, want %v", i, losses[i], want)
		}
	}
	for i, want := range []float64{-0.09416777, -0.01160778, 0.10577555, 0.00494596, 0.45707289, -0.46201884} {
		if math.Abs(float64(gy[i])-want) > 1e-7 {
			t.Errorf("gradient %d is %v, want %v", i, gy[i], want)
		}
	}
	if hits.Top1 != 1 {
		t.Errorf("%d correct answers, want only that for the first label", hits.Top1)
	}
}

// With auxiliary classifiers and any loss, a mixed batch gives the weighted mean of what its two
// labels give, with the same bits whether or not the pass is split. Evaluations ignore the mixture.
func TestMixedGradient(t *testing.T) {
	for _, loss := range []Loss{CrossEntropy{}, SquaredDistance{}} {
		net, err := Build(assisted, smallInput, Options{Loss: loss})
		if err != nil {
			t.Fatal(err)
		}
		params, whole := initial(net), net.NewPass(pool(t, 1))
		gradient := func(p *Pass, b Batch) ([]float32, Sums) {
			grad := make([]float32, len(params))
			return grad, p.Gradient(params, b, grad)
		}
		first := batchOf(net, 13, 8)
		second, mixed := first, first
		second.Labels = nil
		for i := range first.Labels {
			second.Labels, mixed.Second = append(second.Labels, int32(i%4)), append(mixed.Second, SecondLabel{int32(i % 4), 0.25})
		}
		got, sums := gradient(whole, mixed)
		if whole.Evaluate(params, mixed) != whole.Evaluate(params, first) {
			t.Errorf("%s: an evaluation uses the second labels", loss)
		}
		a, x := gradient(whole, first)
		b, y := gradient(whole, second)
		if want := 0.75*x.Loss + 0.25*y.Loss; math.Abs(sums.Loss-want) > 1e-9 || sums.Correct != x.Correct {
			t.Errorf("%s: sums %+v, want the loss %v and %d correct", loss, sums, want, x.Correct)
		}
		for i := range got {
			if want := 0.75*a[i] + 0.25*b[i]; math.Abs(float64(got[i]-want)) > 1e-4 {
				t.Fatalf("%s: gradient %d is %v, want %v", loss, i, got[i], want)
			}
		}
		if split, same := gradient(net.NewPass(pool(t, 3)), mixed); !sameBits(split, got) || same != sums {
			t.Errorf("%s: a split pass has other bits", loss)
		}
	}
}

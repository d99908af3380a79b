package optim

import (
	"math"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/kernels"
)

// TestClip compares with torch.nn.utils.clip_grad_norm_'s formula in float64, for
// gradients of one leaf and of many, and any number of goroutines.
func TestClip(t *testing.T) {
	pool := kernels.NewPool(3)
	defer pool.Close()
	for _, n := range []int{1, 37, digest.LeafFloats, minDigestLeavesToParallelise*digest.LeafFloats + 77} {
		grad := wave(n, 5)
		norm := 0.0
		for _, g := range grad {
			norm += float64(g) * float64(g)
		}
		norm = math.Sqrt(norm)
		for _, share := range []float64{1e-3, 0.7, 0.999, 1.001, 50} {
			o := SGD{ClipNorm: float32(share * norm)}
			want := math.Min(1, float64(o.ClipNorm)/(norm+1e-6))
			_, got := New(o, nil).Gradient(gradient.Summed(grad), digest.Sums{})
			if math.Abs(float64(got)-want) > 6e-8*want {
				t.Errorf("%d floats of norm %g clipped to %g: factor %v, want %v", n, norm, o.ClipNorm, got, want)
			}
			if _, shared := New(o, pool).Gradient(gradient.Summed(grad), digest.Sums{}); shared != got {
				t.Errorf("%d floats: factor %v, shared out %v", n, got, shared)
			}
			sum := wave(n, 5)
			for i := range sum {
				sum[i] *= 8 // a mean of 8 examples is exact
			}
			if _, mean, _ := New(o, pool).Mean(false, gradient.Summed(sum), nil, digest.Sums{Examples: 8}); mean != got {
				t.Errorf("%d floats: factor %v, of the mean %v", n, got, mean)
			}
		}
	}
	whole, clipped := New(SGD{}, pool), New(SGD{ClipNorm: 1}, pool)
	grad := wave(minDigestLeavesToParallelise*digest.LeafFloats, 1)
	plain := testenv.SteadyAllocs(func() { whole.Gradient(gradient.Summed(grad), digest.Sums{}) })
	if a := testenv.SteadyAllocs(func() { clipped.Gradient(gradient.Summed(grad), digest.Sums{}) }); a != plain && !skip.Race.On() {
		t.Errorf("%v allocations in a gradient's digest and norm, %v in its digest", a, plain)
	}
}

// The bits of a factor, which everybody must find.
func TestClipBits(t *testing.T) {
	_, got := New(SGD{ClipNorm: 100}, nil).Gradient(gradient.Summed(wave(3*digest.LeafFloats+5, 1)), digest.Sums{})
	if bits := math.Float32bits(got); bits != 0x3c00f894 {
		t.Errorf("bits %#x, want 0x3c00f894", bits)
	}
}

// A gradient of zeros is left as it is, not divided by.
func TestClipOfNothing(t *testing.T) {
	if _, got := New(SGD{ClipNorm: 1}, nil).Gradient(gradient.Summed(make([]float32, 5)), digest.Sums{}); got != 1 {
		t.Errorf("factor %v, want 1", got)
	}
}

// TestWeightsOnly: weights decay and biases do not, wherever a leaf of the digest
// ends, and the digest is that of the state.
func TestWeightsOnly(t *testing.T) {
	pool := kernels.NewPool(3)
	defer pool.Close()
	layout := []gradient.Tensor{
		{Name: "0.weight", Dims: []int{3, 5}, Role: gradient.Weight},
		{Name: "0.bias", Dims: []int{3}, Role: gradient.Bias},
		{Name: "1.weight", Dims: []int{2, 2*digest.LeafFloats - 9}, Role: gradient.Weight},
		{Name: "1.bias", Dims: []int{2}, Role: gradient.Bias},
		{Name: "2.weight", Dims: []int{5, digest.LeafFloats, 1}, Role: gradient.Weight},
		{Name: "2.bias", Dims: []int{digest.LeafFloats + 7}, Role: gradient.Bias},
		{Name: "3.coefficient", Dims: []int{1}, Role: gradient.Scale},
	}
	n := 0
	for _, x := range layout {
		n += x.Len()
	}
	for _, runner := range []Runner{nil, pool} {
		for _, o := range optimizers {
			if o.WeightDecay == 0 {
				continue
			}
			o.WeightsOnly = true
			u := New(o, runner)
			want := StateOf(o, layout, wave(n, 1))
			got := want.Snapshot().State()
			for step := range 2 {
				grad, at := wave(n, 2+step), 0
				for _, x := range layout {
					part := o
					if len(x.Dims) == 1 {
						part.WeightDecay = 0
					}
					update(want, part, at, grad[at:at+x.Len()], 0.1, 0.5)
					at += x.Len()
				}
				if sum := u.Apply(got, gradient.Summed(grad), Step{LR: 0.1, Clip: 0.5}, true); sum != want.Digest() || got.Digest() != sum {
					t.Errorf("%+v: step %d gives %s, want %s", o, step, sum, want.Digest())
				}
			}
			all := o
			all.WeightsOnly = false
			grad := wave(n, 9)
			step := Step{LR: 0.1, Clip: 1}
			if u.Apply(got.Snapshot().State(), gradient.Summed(grad), step, true) == New(all, runner).Apply(got.Snapshot().State(), gradient.Summed(grad), step, true) {
				t.Errorf("%+v: biases decay", o)
			}
		}
	}
}

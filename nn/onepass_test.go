package nn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

func TestBothHasTheBitsOfTwoPasses(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	wide := Conv{Out: 48, Kernel: 3, NoBias: true}
	for name, c := range map[string]struct {
		layers  Chain
		views   Views
		onePass bool
	}{
		"pooled":      {Chain{wide, BatchNorm{}, ReLU{}, GlobalAvgPool{}, Linear{Out: 7}}, Views{}, true},
		"flattened":   {Chain{wide, ReLU{}, Flatten{}, Linear{Out: 7, NoBias: true}}, Views{}, true},
		"two layers":  {Chain{Flatten{}, Linear{Out: 40}, ReLU{}, Dropout{Rate: 0.5}, Linear{Out: 7}}, Views{}, true},
		"normalised":  {Chain{wide, GlobalAvgPool{}, BatchNorm{}, Linear{Out: 7}}, Views{}, true},
		"probe":       {Chain{wide, GlobalAvgPool{}, StandardizedLinear{Out: 7}}, Views{}, true},
		"views":       {Chain{wide, GlobalAvgPool{}, Linear{Out: 7}}, Views{Flip: true}, false},
		"lanes":       {Chain{Conv{Out: 6, Kernel: 5}, ReLU{}, MaxPool{Kernel: 2}, Flatten{}, Linear{Out: 7}}, Views{}, false},
		"activation":  {Chain{wide, GlobalAvgPool{}, Linear{Out: 7}, ReLU{}}, Views{}, false},
		"convolution": {Chain{wide, Conv{Out: 7, Kernel: 1}, GlobalAvgPool{}}, Views{}, false},
	} {
		net, err := Build(c.layers, Shape{C: 1, H: 12, W: 12}, Options{})
		if err != nil {
			t.Fatal(name, err)
		}
		const n = 5
		r, params, images := rand.New(rand.NewPCG(1, 2)), make([]float32, net.NumParams()), make([]float32, n*net.Input().Len())
		net.Init(1, params)
		for _, values := range [][]float32{params, images} {
			for i := range values {
				values[i] += r.Float32() / 8
			}
		}
		f := NewOnePass(net, params, c.views)
		run, split := f.NewRun(pool), n*net.Classes()
		got, want := make([]float32, split+n*f.FeatureLen()), make([]float32, split+n*f.FeatureLen())
		run.ScoresAndFeatures(images, got[:split], got[split:])
		run.Scores(images, want[:split])
		run.Features(images, want[split:])
		if !slices.Equal(floats.Bytes(got), floats.Bytes(want)) || (f.classifierHead != nil) != c.onePass {
			t.Errorf("%s: scores %v, want %v; in one pass: %t", name, got[:split], want[:split], f.classifierHead != nil)
		}
	}
}

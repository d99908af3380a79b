package onepass

import (
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/nn"
)

func TestBothHasTheBitsOfTwoPasses(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	wide := nn.Conv{Out: 48, Kernel: 3, NoBias: true}
	for name, c := range map[string]struct {
		layers  nn.Chain
		views   nn.Views
		onePass bool
	}{
		"pooled":      {nn.Chain{wide, nn.BatchNorm{}, nn.ReLU{}, nn.GlobalAvgPool{}, nn.Linear{Out: 7}}, nn.Views{}, true},
		"flattened":   {nn.Chain{wide, nn.ReLU{}, nn.Flatten{}, nn.Linear{Out: 7, NoBias: true}}, nn.Views{}, true},
		"two layers":  {nn.Chain{nn.Flatten{}, nn.Linear{Out: 40}, nn.ReLU{}, nn.Dropout{Rate: 0.5}, nn.Linear{Out: 7}}, nn.Views{}, true},
		"normalised":  {nn.Chain{wide, nn.GlobalAvgPool{}, nn.BatchNorm{}, nn.Linear{Out: 7}}, nn.Views{}, true},
		"probe":       {nn.Chain{wide, nn.GlobalAvgPool{}, nn.StandardizedLinear{Out: 7}}, nn.Views{}, true},
		"views":       {nn.Chain{wide, nn.GlobalAvgPool{}, nn.Linear{Out: 7}}, nn.Views{Flip: true}, false},
		"lanes":       {nn.Chain{nn.Conv{Out: 6, Kernel: 5}, nn.ReLU{}, nn.MaxPool{Kernel: 2}, nn.Flatten{}, nn.Linear{Out: 7}}, nn.Views{}, false},
		"activation":  {nn.Chain{wide, nn.GlobalAvgPool{}, nn.Linear{Out: 7}, nn.ReLU{}}, nn.Views{}, false},
		"convolution": {nn.Chain{wide, nn.Conv{Out: 7, Kernel: 1}, nn.GlobalAvgPool{}}, nn.Views{}, false},
	} {
		net, err := nn.Build(c.layers, nn.Shape{C: 1, H: 12, W: 12}, nn.Options{})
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
		f := New(net, params, c.views)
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

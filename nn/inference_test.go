package nn

import (
	"math/rand/v2"
	"testing"

	"convoy/internal/test/golden"
	"convoy/kernels"
)

// noise returns n values from -1 to 1.
func noise(seed uint64, n int) []float32 {
	r, v := rand.New(rand.NewPCG(seed, 1)), make([]float32, n)
	for i := range v {
		v[i] = float32(2*r.Float32()) - 1
	}
	return v
}

// The features are the head's input, and the evidence is the head's weights times the last maps.
func TestFeaturesAndEvidence(t *testing.T) {
	pool := kernels.NewPool(2)
	defer pool.Close()
	body := Chain{Conv{Out: 6, Kernel: 3}, Named{"maps", ReLU{}}}
	for name, head := range map[string]Chain{
		"linear":      {GlobalAvgPool{}, Linear{Out: 4}},
		"convolution": {Conv{Out: 4, Kernel: 1}, GlobalAvgPool{}},
	} {
		net, err := Build(Chain{body, head}, Shape{2, 7, 5}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		params, image := noise(1, net.NumParams()), noise(2, net.Input().Len())
		clear(params[len(params)-4:])
		s, maps, err := net.Observe(pool, params, image, "maps")
		if err != nil {
			t.Fatal(err)
		}
		means, cam := make([]float32, s.C), make([]float32, s.pixels())
		weights := params[len(params)-4-2*s.C:] // of class 2
		for i, v := range maps {
			means[i/s.pixels()] += v / float32(s.pixels())
			cam[i%s.pixels()] += float32(v * weights[i/s.pixels()])
		}
		f := net.NewInference(params, Views{})
		r, features := f.NewRun(pool), make([]float32, f.FeatureLen())
		r.Features(image, features)
		golden.Near(t, name+" features", features, means, 1e-4)
		evidence, height, width, err := r.Evidence(image, 2)
		if err != nil || height != s.H || width != s.W {
			t.Fatalf("%s: evidence of %d×%d, %v, want %v", name, height, width, err, s)
		}
		golden.Near(t, name+" evidence", evidence, cam, 1e-4)
		if _, _, _, err := r.Evidence(image, 4); err == nil {
			t.Errorf("%s: there is evidence for class 4 of 4", name)
		}
	}
}

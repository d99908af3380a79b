package models

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/gradient"
	"convoy/internal/test/skip"
	"convoy/kernels"
	"convoy/nn"
)

// The plan for inference gives each model the scores of its evaluation, and features and evidence.
func TestEveryModelInfers(t *testing.T) {
	skip.Large(t)
	skip.Under(t, skip.Race|skip.Emulation, "computes for minutes there")
	for _, m := range All() {
		t.Run(m.Name, func(t *testing.T) {
			layers := m.Layers(10)
			if m.Divided != nil {
				layers = m.Divided(slices.Max(m.Divisors), 10)
			}
			if strings.HasPrefix(m.Name, "vgg13") || strings.HasPrefix(m.Name, "vgg19") {
				t.Skip("it has the layers of vgg11 and vgg16")
			}
			net, err := nn.Build(layers, nn.Shape{C: m.Input.C, H: 32, W: 32}, nn.Options{})
			if err != nil {
				net, err = nn.Build(layers, nn.Shape{C: m.Input.C, H: 67, W: 67}, nn.Options{})
			}
			if err != nil {
				t.Fatal(err)
			}
			checkInference(t, net)
		})
	}
}

func checkInference(t *testing.T, net *nn.Net) {
	most := 17
	if net.NumParams() > 5e6 {
		most = 5
	}
	size, classes, random := net.Input().Len(), net.Classes(), rand.New(rand.NewPCG(1, 2))
	params, images, want := make([]float32, net.NumParams()), make([]float32, most*size), make([]float32, most*classes)
	net.Init(1, params)
	for i := range images {
		images[i] = random.Float32()
	}
	for _, p := range net.Tensors() { // a head that starts at 0 would hide all other layers
		if w := params[p.Offset:][:p.Len]; p.Role == gradient.Weight && slices.Min(w) == slices.Max(w) {
			for i := range w {
				w[i] = random.Float32() - 0.5
			}
		}
	}
	net.NewPass(kernels.NewPool(1)).Examine(params, images, nil, nil, want)
	f := net.NewInference(params, nn.Views{})
	for _, c := range []struct{ n, threads int }{{1, 3}, {3, 1}, {most, 2}} {
		pool, got := kernels.NewPool(c.threads), make([]float32, c.n*classes)
		f.NewRun(pool).Scores(images[:c.n*size], got)
		pool.Close()
		if !slices.EqualFunc(got, want[:len(got)], func(a, b float32) bool { return a == b && math.Float32bits(a) == math.Float32bits(b) }) {
			t.Errorf("%d images on %d threads: scores %v, an evaluation has %v", c.n, c.threads, got, want[:len(got)])
		}
	}
	r := f.NewRun(kernels.NewPool(1))
	one, all := make([]float32, f.FeatureLen()), make([]float32, 3*f.FeatureLen())
	r.Features(images[2*size:3*size], one)
	if r.Features(images[:3*size], all); !slices.Equal(one, all[len(all)-len(one):]) || slices.Equal(one, all[:len(one)]) {
		t.Error("the last image's features differ in a batch, or are those of the first")
	}
	answer := slices.Index(want, slices.Max(want[:classes]))
	if evidence, h, w, err := r.Evidence(images[:size], answer); err != nil || len(evidence) != h*w || slices.Min(evidence) == slices.Max(evidence) {
		t.Errorf("evidence %v of %d×%d, %v", evidence, h, w, err)
	}
}

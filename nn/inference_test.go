package nn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/test/golden"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/kernels"
)

// checkInference compares the scores of a Run with those of an evaluation, for each number of
// images on another number of threads. The grouping is so small that these images fill several groups.
func checkInference(t *testing.T, net *Net, views Views, counts ...int) {
	t.Helper()
	params, most := initial(net), slices.Max(counts)
	for i, v := range uniform(len(params), 8) {
		params[i] += float32(v / 8)
	}
	images, want := uniform(most*net.Input().Len(), 2), make([]float32, most*net.Classes())
	net.NewPass(pool(t, 1)).Viewer(views).Examine(params, images, nil, nil, want)
	f := net.NewInference(params, views)
	f.batching = inferenceBatching{earlyLayersBatchSize: 2, firstLateLayerNodeIndex: max(f.lastSpatialInputNodeIndex, 0), maxLateLayersBatchSize: 3, minImagesPerThreadTeam: 1}
	for threads := 1; threads <= 3; threads++ {
		r := f.NewRun(pool(t, threads))
		for _, n := range counts {
			got := make([]float32, n*net.Classes())
			if r.Scores(images[:n*net.Input().Len()], got); !sameBits(got, want[:len(got)]) {
				t.Errorf("%d images on %d threads: scores %v, an evaluation has %v, with %v", n, threads, got, want[:len(got)], net.Layers())
			}
		}
	}
}

func TestInferenceWithEachImplementation(t *testing.T) {
	skip.Long(t)
	withImplementations(t, "^TestInferenceHasTheBitsOfEvaluations$", "PASS", "avx512", "avx2", "neon", "generic")
}

func TestInferenceHasTheBitsOfEvaluations(t *testing.T) {
	if err := kernels.CheckVariable(); err != nil {
		t.Fatal(err)
	}
	checkInference(t, build(t, modern, Shape{3, 8, 8}), Views{}, 1, 3, 17)
	checkInference(t, build(t, everything(0.5), Shape{2, 9, 9}), Views{Flip: true, Shift: 1}, 7, 1)
	penalties := Chain{Conv{Out: 4, Kernel: 3}, Tanh{}, Subsample{}, Auxiliary{Chain{Flatten{}, Linear{Out: 3}}, 0.3}, Conv{Out: 16, Kernel: 3}, Flatten{}, RBF{Out: 3, Codes: codes(3, 16)}}
	checkInference(t, build(t, penalties, Shape{1, 8, 8}), Views{}, 3, 7)
}

func TestLossesAreThoseOfExamine(t *testing.T) {
	for _, c := range []struct {
		last Layer
		loss Loss
		sets [][]int32
	}{{last: Linear{Out: 3}}, {last: RBF{Out: 3, Codes: codes(3, 4)}}, {Linear{Out: 3}, BinaryCrossEntropy{}, [][]int32{{}, {0, 2}, {1}}}} {
		net, err := Build(Chain{Flatten{}, Linear{Out: 4}, c.last}, Shape{1, 3, 3}, Options{Loss: c.loss})
		if err != nil {
			t.Fatal(err)
		}
		params, b, pass := initial(net), batchOf(net, 9, 2), net.NewPass(pool(t, 1))
		pass.SetTargets(Targets{Sets: c.sets})
		for _, views := range []Views{{}, {Flip: true}} {
			scores, want, got := make([]float32, 9*3), make([]float64, 9), make([]float64, 9)
			pass.Viewer(views).Examine(params, b.Images, b.Labels, want, scores)
			net.NewInference(params, views).NewRun(pool(t, 2)).LossesFor(scores, b.Labels, Targets{Sets: c.sets}, got)
			if !slices.Equal(got, want) {
				t.Errorf("%v and %v with %+v: losses %v, want %v", c.last, c.loss, views, got, want)
			}
		}
	}
}

// These layers are large enough for strips, compact weights and skipping zeros.
func TestInferenceOfLargeLayers(t *testing.T) {
	skip.Under(t, skip.Emulation, "computes for seconds there")
	normalised := func(out, stride int) Chain {
		return Chain{Conv{Out: out, Kernel: 3, Stride: stride, Pad: 1, NoBias: true}, BatchNorm{}}
	}
	checkInference(t, build(t, Chain{
		Chain{normalised(256, 2), ReLU{}, MaxPool{Kernel: 4, Stride: 4, Pad: 1}},
		Chain{Residual{Layers: normalised(256, 1)}, Conv{Out: 64, Kernel: 1}, ReLU{}},
		Residual{Layers: normalised(128, 2), Shortcut: Chain{Conv{Out: 128, Kernel: 1, Stride: 2}}},
		Chain{ReLU{}, Flatten{}, Linear{Out: 40}},
	}, Shape{1, 52, 52}), Views{}, 1, 4)
}

// randomLayers returns layers that keep the shape of maps with c channels.
func randomLayers(r *rand.Rand, c, depth int) (layers Chain) {
	for range 1 + r.IntN(4) {
		k := 1 + 2*r.IntN(2)
		conv := Conv{Out: c, Kernel: k, Pad: k / 2, NoBias: r.IntN(2) == 0, Groups: []int{1, 1, 2, c}[r.IntN(4)]}
		choices := []Layer{
			conv,
			Chain{conv, BatchNorm{}},
			Chain{conv, BatchNorm{}, ReLU6{}},
			Chain{conv, GELU{}},
			BatchNorm{},
			GroupNorm{Groups: 2},
			LayerNorm{},
			LayerScale{Initial: 0.5},
			Attention{Heads: 2},
			ReLU{},
			Tanh{},
			SiLU{},
			Dropout{Rate: 0.5},
			MaxPool{Kernel: 3, Stride: 1, Pad: 1},
		}
		if depth > 0 {
			a, b, mix := randomLayers(r, c, depth-1), randomLayers(r, c, depth-1), Conv{Out: c, Kernel: 1}
			choices = append(choices, Residual{Layers: a}, Residual{Layers: a, Shortcut: b}, Chain{Branches{a, b}, mix}, Chain{DenseBlock{Chain{Block{a}}}, mix})
		}
		layers = append(layers, choices[r.IntN(len(choices))])
	}
	return layers
}

// Layers share buffers, however they are nested.
func TestInferenceOfRandomNetworks(t *testing.T) {
	first, end := uint64(0), uint64(12)
	if skip.Full() {
		first, end = end, 300
	}
	for seed := first; seed < end; seed++ {
		r := rand.New(rand.NewPCG(seed, 1))
		c := []int{4, 16}[seed%2]
		layers := Chain{randomLayers(r, c, 2), randomLayers(r, c, 1), Flatten{}, Linear{Out: 3}}
		checkInference(t, build(t, layers, Shape{c, 4, 3 + r.IntN(3)}), Views{}, 1, 7)
	}
}

func TestRunAllocatesNothingAndCanBeAbandoned(t *testing.T) {
	net, params := trainedModern(t)
	r := net.NewInference(params, Views{Flip: true}).NewRun(pool(t, 1))
	images, want, got := uniform(3*net.Input().Len(), 1), make([]float32, 3*net.Classes()), make([]float32, 3*net.Classes())
	if n := testenv.SteadyAllocs(func() { r.Scores(images, want) }); n != 0 {
		t.Errorf("%v allocations in a call", n)
	}
	done := make(chan struct{})
	close(done)
	r.AbandonWhen(done)
	if r.Scores(images, got); sameBits(got, want) {
		t.Error("an abandoned run computed the scores")
	}
	r.AbandonWhen(nil)
	if r.Scores(images, got); !sameBits(got, want) {
		t.Errorf("afterwards it has %v, want %v", got, want)
	}
}

// The features are the head's input, and the evidence is the head's weights times the last maps.
func TestFeaturesAndEvidence(t *testing.T) {
	pool := pool(t, 2)
	body := Chain{Conv{Out: 6, Kernel: 3}, Named{"maps", ReLU{}}}
	for name, head := range map[string]Chain{
		"linear":      {GlobalAvgPool{}, Linear{Out: 4}},
		"convolution": {Conv{Out: 4, Kernel: 1}, GlobalAvgPool{}},
	} {
		net, err := Build(Chain{body, head}, Shape{2, 7, 5}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		params, image := uniform(net.NumParams(), 1), uniform(net.Input().Len(), 2)
		clear(params[len(params)-4:])
		s, maps, err := net.Observe(pool, params, image, "maps")
		if err != nil {
			t.Fatal(err)
		}
		means, cam := make([]float32, s.C), make([]float32, s.numPixels())
		weights := params[len(params)-4-2*s.C:] // of class 2
		for i, v := range maps {
			means[i/s.numPixels()] += v / float32(s.numPixels())
			cam[i%s.numPixels()] += float32(v * weights[i/s.numPixels()])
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

// The evidence of a transformer is the class activation map of its patches, shifted to the score.
func TestEvidenceOfTokens(t *testing.T) {
	const c, height, width = 4, 2, 3
	net, err := Build(Chain{PositionEmbedding{Side: 2}, Attention{Heads: 2}, Named{"tokens", Tanh{}}, TokenPool{}, Linear{Out: 1}}, Shape{c, height, width}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	pool, params, image := pool(t, 1), uniform(net.NumParams(), 1), uniform(net.Input().Len(), 2)
	s, tokens, err := net.Observe(pool, params, image, "tokens")
	if err != nil {
		t.Fatal(err)
	}
	head := params[len(params)-1-2*c:]
	want := slices.Repeat(head[2*c:], height*width) // the bias
	for patch := range want {
		for i := range c {
			want[patch] += float32(head[i]*tokens[i*s.W]) + float32(head[c+i]*tokens[i*s.W+1+patch])
		}
	}
	evidence, rows, columns, err := net.NewInference(params, Views{}).NewRun(pool).Evidence(image, 0)
	if err != nil || rows != height || columns != width {
		t.Fatalf("evidence of %d×%d, %v", rows, columns, err)
	}
	golden.Near(t, "evidence", evidence, want, 1e-4)
}

package gpu

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/kernels"
	"convoy/kernels/gpu"
	"convoy/kernels/gpu/gputest"
	"convoy/nn"
)

// A netCase is a small network whose passes must be bit-identical on the device and on the CPU.
type netCase struct {
	name    string
	in      nn.Shape
	layers  nn.Chain
	options nn.Options
	// freeze names the frozen layers, as for Net.Freeze.
	freeze []string
}

func (c netCase) build(t *testing.T) *nn.Net {
	t.Helper()
	net, err := nn.Build(c.layers, c.in, c.options)
	if err == nil && c.freeze != nil {
		net, err = net.Freeze(c.freeze...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return net
}

// compareCases runs each case as a subtest of compareWithCPU.
func compareCases(t *testing.T, cases ...netCase) {
	driver := gputest.Open(t)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { compareWithCPU(t, c.build(t), driver) })
	}
}

// compareWithCPU compares gradients with uneven micro-batches, evaluations, frozen features and inference.
// It fails if the network leaves the device.
func compareWithCPU(t *testing.T, net *nn.Net, driver gpu.Driver) {
	placed := net.On(nn.NewGPU(driver), func(note string) { t.Error(note) })
	assertSameResults(t, allResults(t, placed), allResults(t, net))
}

// A result is one named output of a network.
type result struct {
	name   string
	values []float32
}

func newPool(t *testing.T) *kernels.Pool {
	pool := kernels.NewPool(2)
	t.Cleanup(pool.Close)
	return pool
}

// allResults returns the results of one micro-batch, and of uneven ones.
func allResults(t *testing.T, net *nn.Net) []result {
	return resultsOfBatches(t, net, []int{0, 3}, []int{0, 2, 2, 3, 6})
}

// resultsOfBatches runs every kind of call of a network on seeded inputs, with other parameters for each batch.
func resultsOfBatches(t *testing.T, net *nn.Net, cutsOfBatches ...[]int) (results []result) {
	pool, random := newPool(t), rand.New(rand.NewPCG(3, 4))
	add := func(name string, values ...float32) { results = append(results, result{name, slices.Clone(values)}) }
	addSums := func(name string, s nn.Sums) {
		bits := math.Float64bits(s.Loss)
		add(name, float32(bits>>44), float32(bits>>22&(1<<22-1)), float32(bits&(1<<22-1)), float32(s.Correct), float32(s.Top5), float32(s.Examples))
	}
	pass, views := net.NewPass(pool), nn.Views{Flip: true}
	for round, cuts := range cutsOfBatches {
		params, b := randomParams(net, random), randomBatch(net, cuts, random)
		n := len(b.Labels)
		grad := make([]float32, net.NumParams())
		if round > 0 {
			b.Form = net.Form(n)
			grad = make([]float32, b.Form.Len(n))
		}
		addSums("training sums", pass.Gradient(params, b, grad))
		add("gradient", grad...)
		addSums("evaluation", pass.Evaluate(params, b))
		if cut := net.Cut(true); cut.Operators > 0 {
			features := b
			features.Images = make([]float32, n*cut.Shape.Len())
			pass.Viewer(nn.Views{}).Features(params, true, b, []nn.Cut{cut}, func(_, example, _ int, values []float32) {
				copy(features.Images[example*len(values):], values)
			})
			add("frozen features", features.Images...)
			pass.StartAt(cut)
			addSums("training sums from features", pass.Gradient(params, features, grad))
			add("gradient from features", grad...)
			pass.StartAt(nn.Cut{})
		}
		if round == 0 {
			inference := net.NewInference(params, views)
			run, scores, embeddings := inference.NewRun(pool), make([]float32, n*net.Classes()), make([]float32, n*inference.FeatureLen())
			run.Scores(b.Images, scores)
			run.Features(b.Images, embeddings)
			add("scores", scores...)
			add("embeddings", embeddings...)
		}
	}
	return results
}

func assertSameResults(t *testing.T, got, want []result) {
	t.Helper()
	for k, w := range want {
		if !slices.ContainsFunc(w.values, func(v float32) bool { return v != 0 && !math.IsNaN(float64(v)) }) {
			t.Errorf("the CPU's %s are all zero or NaN, which proves nothing", w.name)
		}
		for i, v := range w.values {
			if g := got[k].values[i]; math.Float32bits(g) != math.Float32bits(v) {
				t.Errorf("%s: element %d of %d is %g (%08x), but %g (%08x) on the CPU", w.name, i, len(w.values), g, math.Float32bits(g), v, math.Float32bits(v))
				break
			}
		}
	}
}

// randomParams returns initial parameters with noise, so that no scale, bias or statistic is 0 or 1.
func randomParams(net *nn.Net, random *rand.Rand) []float32 {
	params := make([]float32, net.NumParams())
	net.Init(random.Uint64(), params)
	for _, tensor := range net.Tensors() {
		for i := range tensor.Len {
			if v := &params[tensor.Offset+i]; tensor.Role != gradient.Weight || *v == 0 {
				*v += random.Float32()/4 - 1./16
			}
		}
	}
	return params
}

func randomBatch(net *nn.Net, cuts []int, random *rand.Rand) nn.Batch {
	n := cuts[len(cuts)-1]
	b := nn.Batch{Images: make([]float32, n*net.Input().Len()), Labels: make([]int32, n), Cuts: cuts, Seed: 5, Step: 7, First: 3}
	for i := range b.Images {
		b.Images[i] = 2*random.Float32() - 1
	}
	for i := range b.Labels {
		b.Labels[i] = random.Int32N(int32(net.Classes()))
	}
	return b
}

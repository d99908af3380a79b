package optim

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/rng"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

const (
	testRank, testExamples, testClasses = 4, 16, 10
	testLR, testDecay, testBeta1        = 0.01, 0.5, 0.75
	testClipNorm                        = 0.25
)

// A sketchTrainer trains the reference network with the product's code.
type sketchTrainer struct {
	pass      *nn.Pass
	state     *State
	optimizer *Optimizer
	form      *gradient.Form
}

func lowRankRecipe(optimizerType string) job.Recipe {
	r := job.Recipe{Batch: testExamples, Optimizer: job.Optimizer{Type: optimizerType, WeightDecay: testDecay, ClipNorm: testClipNorm}}
	r.LowRank, r.Optimizer.Beta1, r.Optimizer.Momentum = testRank, job.Given(testBeta1), testBeta1
	return r
}

func newSketchTrainer(t *testing.T, r job.Recipe, threads int) sketchTrainer {
	net, err := nn.Build(nn.Chain{
		nn.Conv{Out: 20, Kernel: referenceKernel, NoBias: true},
		nn.Tanh{},
		nn.Flatten{},
		nn.Linear{Out: 24, NoBias: true},
		nn.Tanh{},
		nn.Linear{Out: testClasses, NoBias: true},
	}, nn.Shape{C: referenceChannels, H: referenceSide, W: referenceSide}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pool, params := kernels.NewPool(threads), make([]float32, net.NumParams())
	t.Cleanup(pool.Close)
	net.Init(1, params)
	return sketchTrainer{net.NewPass(pool), StateFor(r, net.Layout(), params), New(RuleFor(r), pool), r.Form(net.Layout())}
}

func sketchTestBatch(step int) nn.Batch {
	stream := rng.At(1, rng.Digits, uint64(step), 0)
	b := nn.Batch{Cuts: []int{0, testExamples / 2, testExamples}}
	for range testExamples * referenceChannels * referenceSide * referenceSide {
		b.Images = append(b.Images, 2*stream.Float32()-1)
	}
	for range testExamples {
		b.Labels = append(b.Labels, int32(stream.Intn(testClasses)))
	}
	return b
}

func (s sketchTrainer) step(step int) (clip float32) {
	b := sketchTestBatch(step)
	b.Form, b.Bases = s.form, s.state.Bases(s.form)
	g := gradient.Vector{Form: s.form, Cuts: b.Cuts, Data: make([]float32, s.form.Sums)}
	sums := s.pass.Gradient(s.state.Params, b, g.Data)
	_, clip, _ = s.optimizer.Mean(false, g, nil, digest.Sums(sums))
	s.optimizer.Apply(s.state, g, Step{Before: step, LR: testLR, Clip: clip}, false)
	return clip
}

func (s sketchTrainer) matrices() (all []dense64) {
	params := s.state.Params
	for _, t := range s.state.Layout {
		all, params = append(all, widened(t.Dims[0], t.Len()/t.Dims[0], params)), params[t.Len():]
	}
	return all
}

func TestTenLowRankStepsAgreeWithFloat64(t *testing.T) {
	const head = 2
	s := newSketchTrainer(t, lowRankRecipe(job.OptimizerAdamW), 2)
	start, want := s.matrices(), s.matrices()
	var sketches []*referenceSketch
	for i, bases := range s.state.Bases(s.form) {
		w := want[i]
		sketches = append(sketches, &referenceSketch{widened(w.rows, testRank, bases), widened(testRank, w.columns, bases[w.rows*testRank:]), w.scaled(0)})
	}
	if len(sketches) != head {
		t.Fatalf("%d layers are sketched, want %d", len(sketches), head)
	}
	mean, meanSquare := want[head].scaled(0), want[head].scaled(0)
	for step := range 10 {
		if clip := s.step(step); clip == 1 {
			t.Fatalf("step %d is not clipped", step)
		}
		b := sketchTestBatch(step)
		g := referenceGradient(want, b.Images, b.Labels)
		squares := g[head].squares()
		for i, k := range sketches {
			squares += g[i].times(k.q.transposed()).squares() + k.p.transposed().times(g[i]).squares()
		}
		scale := testClipNorm / (math.Sqrt(squares)/testExamples + 1e-6) / testExamples
		for i, k := range sketches {
			size := sketchToAdamStepRatio * adamUpdateRMS * math.Sqrt(float64(len(g[i].v))/testRank)
			want[i] = want[i].scaled(1-testLR*testDecay).plus(-testLR*size, k.direction(g[i].scaled(scale), testBeta1))
		}
		for i, v := range g[head].scaled(scale).v {
			mean.v[i] += (1 - testBeta1) * (v - mean.v[i])
			meanSquare.v[i] += 0.001 * (v*v - meanSquare.v[i])
			n := float64(step + 1)
			adam := mean.v[i] / (1 - math.Pow(testBeta1, n)) / (math.Sqrt(meanSquare.v[i]/(1-math.Pow(0.999, n))) + 1e-8)
			want[head].v[i] -= testLR * (adam + testDecay*want[head].v[i])
		}
	}
	for i, got := range s.matrices() {
		wrong := math.Sqrt(got.plus(-1, want[i]).squares() / want[i].plus(-1, start[i]).squares())
		t.Logf("layer %d: the error is %.2g of the weights' change", i, wrong)
		if !(wrong < 1e-4) {
			t.Fail()
		}
	}
}

// A snapshot that is taken before a step must keep the old weights, bases and moving average, and
// training must continue from it with the same bits, on any number of threads.
func TestLowRankTrainingContinuesFromASnapshot(t *testing.T) {
	for _, optimizerType := range []string{job.OptimizerAdamW, job.OptimizerMuon} {
		r := lowRankRecipe(optimizerType)
		r.Optimizer.Average.Decay = 0.5
		first, second := newSketchTrainer(t, r, 1), newSketchTrainer(t, r, 3)
		first.step(0)
		snapshot := first.state.Snapshot()
		first.step(1)
		second.state = snapshot.State()
		second.step(1)
		if first.state.Digest() != second.state.Digest() {
			t.Errorf("%s: the states differ after the second step", optimizerType)
		}
		if model := first.state.Model(); model[0] == 0 || model[0] == first.state.Params[0] {
			t.Errorf("%s: the moving average of the sketched weight %g is %g", optimizerType, first.state.Params[0], model[0])
		}
	}
}

func TestSlotsOfAnotherRankAreNotInherited(t *testing.T) {
	r := lowRankRecipe(job.OptimizerAdamW)
	earlier := newSketchTrainer(t, r, 1)
	earlier.step(0)
	for rank, want := range map[int]bool{0: false, testRank - 1: false, testRank: true} {
		r.LowRank = rank
		later := newSketchTrainer(t, r, 1).state
		later.Inherit(earlier.state)
		if inherited := slices.Equal(later.Slots[basesSlot], earlier.state.Slots[basesSlot]); inherited != want {
			t.Errorf("rank %d after rank %d: inherited is %v", rank, testRank, inherited)
		}
	}
}

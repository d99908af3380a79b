package compute

import (
	"fmt"
	"slices"
	"testing"

	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/target"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// rare is examples of which every seventh has the label 1, and the others 0.
type rare struct{ patterns }

func (s rare) Example(i int, pixels []byte) int {
	s.patterns.Example(i, pixels)
	return (i%7 + 1) / 7
}

// rareJob returns a Computer for a recipe like frozenRecipe on rare examples, and its parameters.
// With several labels, label 1 has both classes.
func rareJob(t *testing.T, r job.Recipe, threads int) (*Computer, []float32) {
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	m := core.Manifest{Train: r.Data.Train, Test: r.Data.Test, Classes: 2, Channels: 3, Height: 6, Width: 6, Target: r.Data.Target}
	if r.Data.Several() {
		m.LabelSets = [][]int32{{1}, {0, 1}}
	}
	pool := kernels.NewPool(threads)
	t.Cleanup(pool.Close)
	c, err := New(t.Context(), state.NewJob("rare", r), net, &core.Set{Manifest: m, Train: rare{patterns{indexed(m.Train)}}, Test: rare{patterns{indexed(m.Test)}}}, nil, pool)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	params := make([]float32, net.NumParams())
	net.Init(1, params)
	return c, params
}

// Each remedy changes training, and gives the same bits for any division of a step, any number of
// threads, and with cached features.
func TestRareClassesGiveOneResult(t *testing.T) {
	head := []string{nn.Backbone}
	for name, change := range map[string]func(r *job.Recipe){
		"mixed":    func(r *job.Recipe) { r.Augment, r.LabelSmoothing = job.Augment{Shift: 1, Mixup: 1, Cutmix: 1}, 0.1 },
		"mirrored": func(r *job.Recipe) { r.Weights.Freeze, r.Augment = head, job.Augment{Flip: true} },
		"stages":   func(r *job.Recipe) { r.Stages = []job.Stage{{Epochs: 1, Freeze: head}, {}} },
	} {
		for _, target := range []string{"", job.TargetSeveral} {
			r := frozenRecipe()
			r.Data.Target, r.Epochs, r.MicroBatches = target, 2, 8
			change(&r)
			run := func(r job.Recipe, threads, width int, kept int64) (all []float32) {
				c, params := rareJob(t, r, threads)
				c.UseFeatureCache(NewFeatureCache(kept), kept)
				for step := range r.Sequence().Len() {
					if at := r.Sequence().At(step); !at.Evaluation && at.Examples == r.Batch {
						grad, loss := inNodes(c, params, step, tree.Node{Low: 0, High: 8}, width)
						all = append(append(all, grad...), float32(loss))
					}
				}
				return all
			}
			weighted, sampled := r, r
			weighted.ClassWeights.Balanced, sampled.Sampling = true, job.SamplingBalanced
			plain := run(r, 1, 8, 0)
			for remedy, r := range map[string]job.Recipe{"weights": weighted, "sampling": sampled} {
				if want := run(r, 1, 8, 0); slices.Equal(want, plain) {
					t.Errorf("%s, target %q: %s changes nothing", name, target, remedy)
				} else if !slices.Equal(run(r, 3, 4, 1<<20), want) || !slices.Equal(run(r, 1, 1, 1<<20), want) {
					t.Errorf("%s, target %q, %s: other bits", name, target, remedy)
				}
			}
		}
	}
}

func TestRepeatedExamplesAreChangedDifferently(t *testing.T) {
	r := frozenRecipe()
	r.Sampling, r.Batch, r.Augment = job.SamplingBalanced, frozenTrain, job.Augment{Brightness: 0.5, Contrast: 0.5, Saturation: 0.5}
	c, _ := rareJob(t, r, 1)
	all := tree.Node{Low: 0, High: r.MicroBatches}
	c.Schedule(0, []tree.Node{all})
	b, distinct := c.takeTrainingBatch(0, all), map[string]bool{}
	b.Ready(0, frozenTrain)
	for i, label := range b.Labels {
		if label == 1 {
			distinct[fmt.Sprint(b.Slice(i, i+1).Images)] = true
		}
	}
	if len(distinct) != frozenTrain/2 {
		t.Errorf("3 rare examples give %d images, want %d", len(distinct), frozenTrain/2)
	}
}

// The predictions for an evaluation's blocks equal those of Examine, also with several loader batches.
func TestEvaluationsGiveAnswers(t *testing.T) {
	for _, target := range []string{"", job.TargetSeveral} {
		for _, frozen := range [][]string{nil, {nn.Backbone}} {
			r := frozenRecipe()
			r.Data.Target, r.Data.Test, r.Weights.Freeze, r.Evaluation.Flip = target, 45, frozen, frozen != nil
			c, params := rareJob(t, r, 2)
			c.UseFeatureCache(NewFeatureCache(1<<20), 1<<20)
			want := examined(t, c, params)
			for epoch := range 2 {
				step, got := (epoch+1)*r.Sequence().PerEpoch()-1, []float32{}
				for low := range 2 {
					block := tree.Node{Low: low, High: low + 1}
					c.Schedule(step, []tree.Node{block})
					whole := c.loader.schedule[0]
					c.loader.schedule = slices.Replace(c.loader.schedule, 0, 1, loaderBatchRange{step, block, 0, 3}, loaderBatchRange{step, block, 3, whole.endExample})
					answers := make([]float32, c.PredictionsLen(step, block))
					c.ComputeBlock(&optim.State{Params: params}, step, block, answers, nil)
					got = append(got, answers...)
				}
				if !slices.Equal(got, want) || c.PredictionsLen(step-1, tree.Node{Low: 0, High: 2}) != 0 {
					t.Errorf("target %q, frozen %v, epoch %d: the answers are %v, want %v", target, frozen, epoch, got, want)
				}
			}
		}
	}
}

// examined returns the predictions for all test examples.
func examined(t *testing.T, c *Computer, params []float32) []float32 {
	r, set := c.job.Recipe, c.loader.dataset
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	form, viewer := r.Data.Answers(), net.NewPass(c.loader.pool).Viewer(r.Views(0))
	answers, scores := make([]float32, r.Data.Test*form.Row()), make([]float32, 2)
	for b := range c.loader.preprocessing.Tests(set, 1) {
		b.Ready(0, 1)
		viewer.Examine(params, b.Images, nil, nil, scores)
		target.Decoder{Kind: r.Data.Kind()}.Put(answers[b.Step*form.Row():], target.Value{Classes: set.Manifest.ClassesOf(int(b.Labels[0]))}, scores)
	}
	return answers
}

func TestAnswersNeedNoMemory(t *testing.T) {
	a := predictionWriter{predictions: make([]float32, 2), labels: []int32{1}}
	if n := testenv.SteadyAllocs(func() { a.writePrediction(0, a.predictions) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

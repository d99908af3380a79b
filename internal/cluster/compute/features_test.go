package compute

import (
	"slices"
	"sync/atomic"
	"testing"

	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// counted is examples that count how often they are read.
type counted struct {
	patterns
	reads atomic.Int64
}

func (s *counted) Example(i int, pixels []byte) int {
	s.reads.Add(1)
	return s.patterns.Example(i+s.Len(), pixels)
}

const frozenTrain, frozenVal, frozenTest = 21, 3, 5

// frozenRecipe has six epochs of a network whose layers 0 and 2 are convolutions.
func frozenRecipe() job.Recipe {
	return job.Recipe{
		Data: job.Data{Train: frozenTrain, Test: frozenTest, Classes: 2, Channels: 3, Height: 6, Width: 6},
		Layers: job.List(nn.Chain{
			nn.Conv{Out: 4, Kernel: 3, Pad: 1}, nn.MaxPool{Kernel: 2}, nn.Conv{Out: 4, Kernel: 3, Pad: 1}, nn.ReLU{}, nn.GlobalAvgPool{}, nn.Linear{Out: 2},
		}),
		Input: job.Input{Normalize: job.NormalizeUnit}, Optimizer: job.Optimizer{Type: "sgd", LR: 0.1},
		Epochs: 6, Batch: 8, MicroBatches: 2, Seed: 1,
	}
}

// A frozenJob is a job whose Computers each take one half of a step.
type frozenJob struct {
	job         *state.Job
	net         *nn.Net
	computers   [2]*Computer
	params      []float32
	train, test *counted
}

func newFrozenJob(t *testing.T, r job.Recipe, setUp func(*Computer)) *frozenJob {
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	f := &frozenJob{
		job: state.NewJob("frozen", r), net: net, params: make([]float32, net.NumParams()),
		train: &counted{patterns: patterns{frozenTrain}}, test: &counted{patterns: patterns{frozenTest}},
	}
	net.Init(1, f.params)
	set := &core.Set{Manifest: core.Manifest{Train: frozenTrain, Test: frozenTest, Channels: 3, Height: 6, Width: 6}, Train: f.train, Test: f.test}
	if r.Data.Val > 0 {
		set.Manifest.Val, set.Val = frozenVal, &counted{patterns: patterns{frozenVal}}
	}
	for i := range f.computers {
		c, err := New(t.Context(), f.job, net, set, nil, kernels.NewPool(1))
		if err != nil {
			t.Fatal(err)
		}
		c.loader.hasIdleCores, c.loader.nextBatch = false, c.loader.currentBatch // so that no example is read in vain
		setUp(c)
		t.Cleanup(c.Close)
		f.computers[i] = c
	}
	return f
}

// run returns the gradients and losses of steps [first, end). Each changes what its stage trains.
func (f *frozenJob) run(t *testing.T, first, end int) (all []float32) {
	for step := first; step < end; step++ {
		for i, c := range f.computers {
			block := tree.Node{Low: i, High: i + 1}
			c.Schedule(step, []tree.Node{block})
			grad := make([]float32, c.GradientLen(step, block))
			loss := c.ComputeBlock(&optim.State{Params: f.params}, step, block, grad, nil).Loss
			all = append(append(all, grad...), float32(loss))
		}
		net, err := models.ForStage(f.net, f.job.Recipe.StageAt(step).Stage)
		if err != nil {
			t.Fatal(err)
		}
		for _, tensor := range net.Tensors() {
			if !tensor.Frozen && !f.job.StepSequence.At(step).Evaluation {
				f.params[tensor.Offset+step%tensor.Len] += 0.125
			}
		}
	}
	return all
}

// fromImages makes a Computer pass every example through all layers.
func fromImages(c *Computer) { c.loader.frozenPrefixCutsByStage = nil }

// TestKeptFeatures: the feature cache changes no bit, whatever its limit, and an example passes the frozen
// layers once for all Computers.
func TestKeptFeatures(t *testing.T) {
	head, middle := []string{nn.Backbone}, []string{"0"}
	for name, c := range map[string]struct {
		change      func(r *job.Recipe)
		train, test int64 // reads of each example
	}{
		"backbone":      {func(r *job.Recipe) { r.Weights.Freeze = head }, 1, 1},
		"middle":        {func(r *job.Recipe) { r.Weights.Freeze = middle }, 1, 1},
		"rounded":       {func(r *job.Recipe) { r.Weights.Freeze, r.Wire = head, job.WireBFloat16 }, 1, 1},
		"local steps":   {func(r *job.Recipe) { r.Weights.Freeze, r.LocalSteps = middle, 2 }, 1, 1},
		"mirror images": {func(r *job.Recipe) { r.Weights.Freeze, r.Augment = head, job.Augment{Flip: true, Alternate: true} }, 2, 1},
		"augmented":     {func(r *job.Recipe) { r.Weights.Freeze, r.Augment = head, job.Augment{Flip: true, Shift: 1} }, 6, 1},
		"mixed":         {func(r *job.Recipe) { r.Weights.Freeze, r.Augment = head, job.Augment{Mixup: 1} }, 6, 1},
		"views":         {func(r *job.Recipe) { r.Weights.Freeze, r.Evaluation = head, job.Evaluation{Flip: true, Shift: 1} }, 1, 1},
		"last views": {func(r *job.Recipe) {
			r.Weights.Freeze, r.Evaluation = head, job.Evaluation{Flip: true, Views: job.ViewsLast}
		}, 1, 2},
		"the head's pass serves the next stage": {func(r *job.Recipe) { r.Stages = []job.Stage{{Epochs: 1.5, Freeze: head}, {Freeze: middle}} }, 1, 1},
		"a stage changes the frozen layers": {func(r *job.Recipe) {
			r.Stages = []job.Stage{{Epochs: 2, Freeze: head}, {Epochs: 2, Freeze: middle}, {Freeze: head}}
		}, 2, 2},
		"local steps after the frozen layers have changed": {func(r *job.Recipe) {
			r.LocalSteps, r.Stages = 2, []job.Stage{{Epochs: 2, Freeze: head}, {Epochs: 2, Freeze: middle}, {Freeze: head}}
		}, 2, 2},
		"a stage without the job's mixing": {func(r *job.Recipe) {
			r.Augment, r.Stages = job.Augment{Mixup: 1}, []job.Stage{{Epochs: 5, Freeze: head, Augment: job.AugmentNone}, {}}
		}, 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := frozenRecipe()
			c.change(&r)
			steps := r.Sequence().Len()
			want := newFrozenJob(t, r, fromImages).run(t, 0, steps)
			for _, limit := range []int64{0, 1000, DefaultFeatureCacheBytes} {
				kept := NewFeatureCache(limit)
				f := newFrozenJob(t, r, func(c *Computer) { c.UseFeatureCache(kept, 1<<20) })
				if !slices.Equal(f.run(t, 0, steps), want) || kept.usedBytes > limit {
					t.Errorf("other bits with %d of at most %d bytes", kept.usedBytes, limit)
				}
				train, test := f.train.reads.Load(), f.test.reads.Load()
				if r.Augment.Mixup > 0 {
					train -= train % frozenTrain // some are also read to be mixed in
				}
				if limit == DefaultFeatureCacheBytes && (train != c.train*frozenTrain || test != c.test*frozenTest) || limit == 0 && test != 6*frozenTest {
					t.Errorf("%d training and %d test examples were read with at most %d bytes", train, test, limit)
				}
			}
		})
	}
}

// TestKeptMemory: a stage's own features go first, what fits stays, and all is freed after its
// last use.
func TestKeptMemory(t *testing.T) {
	r := frozenRecipe()
	r.Stages = []job.Stage{{Epochs: 3, Freeze: []string{nn.Backbone}}, {Epochs: 2, Freeze: []string{"0"}}, {}}
	kept, epoch := NewFeatureCache(DefaultFeatureCacheBytes), r.Sequence().PerEpoch()
	head, middle := models.Features{Cut: nn.Cut{Shape: nn.Shape{C: 4, H: 1, W: 1}}}, models.Features{Cut: nn.Cut{Shape: nn.Shape{C: 4, H: 3, W: 3}}}
	const all, fit = frozenTrain + frozenTest, 4
	f := newFrozenJob(t, r, func(c *Computer) { c.UseFeatureCache(kept, (all*head.EachBytes()+fit*middle.EachBytes()+1)/2) })
	for _, want := range []struct {
		first, end   int // epochs
		reads, bytes int64
	}{
		{0, 3, all, all*head.EachBytes() + fit*middle.EachBytes()},
		{3, 4, all - fit, 16 * middle.EachBytes()},
		{4, 5, all - 16, 16 * middle.EachBytes()},
		{5, 6, all, 0},
	} {
		f.run(t, want.first*epoch, want.end*epoch)
		if reads := f.train.reads.Swap(0) + f.test.reads.Swap(0); reads != want.reads || kept.usedBytes != want.bytes {
			t.Errorf("epochs %d to %d read %d examples and kept %d bytes, want %d and %d", want.first, want.end, reads, kept.usedBytes, want.reads, want.bytes)
		}
	}
}

// TestForget: no cached features remain of a corrupted state, nor of a job whose Computers are all closed.
func TestForget(t *testing.T) {
	r := frozenRecipe()
	r.Weights.Freeze = []string{nn.Backbone}
	kept, epoch := NewFeatureCache(DefaultFeatureCacheBytes), r.Sequence().PerEpoch()
	f, healthy := newFrozenJob(t, r, func(c *Computer) { c.UseFeatureCache(kept, 1<<20) }), newFrozenJob(t, r, fromImages)
	f.params[0]++
	f.run(t, 0, epoch+1)
	copy(f.params, healthy.params)
	for _, c := range f.computers {
		c.InvalidateCaches()
	}
	if !slices.Equal(f.run(t, epoch, 2*epoch), healthy.run(t, epoch, 2*epoch)) {
		t.Error("features of the damaged state were used")
	}
	for i, c := range f.computers {
		if c.Close(); (kept.usedBytes == 0) != (i == 1) {
			t.Errorf("%d bytes after %d Computers have closed", kept.usedBytes, i+1)
		}
	}
}

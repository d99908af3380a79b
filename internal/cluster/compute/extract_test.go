package compute

import (
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

// sharedRecipe is frozenRecipe with a backbone that is worth sharing.
func sharedRecipe() job.Recipe {
	r := frozenRecipe()
	r.Layers = job.List(nn.Chain{
		nn.Conv{Out: 128, Kernel: 3, Pad: 1}, nn.Conv{Out: 128, Kernel: 3, Pad: 1}, nn.ReLU{}, nn.GlobalAvgPool{}, nn.Linear{Out: 2},
	})
	r.Weights.Freeze, r.Epochs = []string{nn.Backbone}, 3
	return r
}

func usePrivateCache(c *Computer) {
	c.UseFeatureCache(NewFeatureCache(DefaultFeatureCacheBytes), 1<<20)
}

// TestExtract: features that another Computer has extracted give the same bits, and no step reads an image.
func TestExtract(t *testing.T) {
	for name, change := range map[string]func(r *job.Recipe){
		"plain":         func(*job.Recipe) {},
		"mirror images": func(r *job.Recipe) { r.Augment.Flip = true },
		"views":         func(r *job.Recipe) { r.Evaluation = job.Evaluation{Flip: true, Shift: 1, Views: job.ViewsLast} },
		"validation":    func(r *job.Recipe) { r.Data.Val = frozenVal },
		"stages": func(r *job.Recipe) {
			r.Weights.Freeze, r.Stages = nil, []job.Stage{{Epochs: 1, Freeze: []string{nn.Backbone}}, {Freeze: []string{nn.Backbone}}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name == "mirror images" || name == "views")
			r := sharedRecipe()
			change(&r)
			steps := r.Sequence().Len()
			want := newFrozenJob(t, r, fromImages).run(t, 0, steps)
			helper, f := newFrozenJob(t, r, usePrivateCache), newFrozenJob(t, r, usePrivateCache)
			for k, from := range helper.computers[0].SharedFeatures(helper.params, 0) {
				indices := make([]int, from.NumExamples)
				for i := range indices {
					indices[i] = len(indices) - 1 - i
				}
				labels, err := helper.computers[0].loader.dataset.Labels(t.Context(), from.SplitName)
				if err != nil {
					t.Fatal(err)
				}
				for at, values := range from.Extract(helper.params, indices) {
					if !slices.Equal(values, from.Get(indices[at])) {
						t.Fatalf("%s example %d is not cached", from.SplitName, indices[at])
					}
					for _, c := range f.computers {
						c.SharedFeatures(f.params, 0)[k].Put(indices[at], labels[indices[at]], values)
					}
				}
			}
			if !slices.Equal(f.run(t, 0, steps), want) {
				t.Error("other bits")
			}
			if n := f.computers[0].TakeFrozenOrTeacherImageCount() + f.computers[1].TakeFrozenOrTeacherImageCount(); n > 0 {
				t.Errorf("%d images passed the frozen layers again", n)
			}
		})
	}
}

// TestSharedKey: the key changes with all that decides the features, and with nothing else.
func TestSharedKey(t *testing.T) {
	key := func(change func(*job.Recipe), edit func(params []float32)) digest.Sum {
		r := sharedRecipe()
		change(&r)
		f := newFrozenJob(t, r, usePrivateCache)
		edit(f.params)
		return f.computers[0].SharedFeatures(f.params, 0)[0].CacheKey
	}
	same, kept := func(*job.Recipe) {}, func([]float32) {}
	plain := key(same, kept)
	for name, c := range map[string]struct {
		key   digest.Sum
		equal bool
	}{
		"training": {key(func(r *job.Recipe) { r.Seed, r.Batch, r.Epochs, r.Optimizer.LR, r.Data.Manifest = 7, 4, 9, 1, "other" }, kept), true},
		"stages": {key(func(r *job.Recipe) {
			r.Weights.Freeze, r.Stages = nil, []job.Stage{{Epochs: 1, Freeze: []string{nn.Backbone}}, {}}
		}, kept), true},
		"head":          {key(same, func(p []float32) { p[len(p)-1]++ }), true},
		"backbone":      {key(same, func(p []float32) { p[0]++ }), false},
		"normalisation": {key(func(r *job.Recipe) { r.Input.Normalize = job.NormalizeImageNet }, kept), false},
		"algorithm":     {key(func(r *job.Recipe) { r.Algorithm = job.AlgorithmDirect }, kept), false},
		"mirror images": {key(func(r *job.Recipe) { r.Augment.Flip = true }, kept), false},
	} {
		if (c.key == plain) != c.equal {
			t.Errorf("%s: equal keys is %t", name, !c.equal)
		}
	}
}

func TestNothingIsSharedWithoutRoom(t *testing.T) {
	f := newFrozenJob(t, sharedRecipe(), func(c *Computer) { c.UseFeatureCache(NewFeatureCache(DefaultFeatureCacheBytes), 1000) })
	if shared := f.computers[0].SharedFeatures(f.params, 0); shared != nil {
		t.Errorf("%d shelves in 1000 bytes", len(shared))
	}
}

// announcements is a Loader, and the splits that are read through it.
type announcements struct {
	core.Records
	t        *testing.T
	window   int
	expected map[string][]int // and not read yet
}

func (a *announcements) MaxPendingExamples() int { return a.window }

func (a *announcements) PrefetchExamples(split string, indices []int) {
	a.expected[split] = append(a.expected[split], indices...)
	if n := len(a.expected[core.Train]) + len(a.expected[core.Test]); n > a.window {
		a.t.Errorf("%d examples are expected, the window is %d", n, a.window)
	}
}

type announced struct {
	core.Split
	name string
	by   *announcements
}

func (s announced) Example(i int, pixels []byte) int {
	if at := slices.Index(s.by.expected[s.name], i); at < 0 {
		s.by.t.Errorf("%s example %d was not announced", s.name, i)
	} else {
		s.by.expected[s.name] = slices.Delete(s.by.expected[s.name], at, at+1)
	}
	return s.Split.Example(i, pixels)
}

// TestAnnounce: exactly the examples that are read are announced, some steps ahead and within the window.
func TestAnnounce(t *testing.T) {
	for _, c := range []struct{ window, localSteps, upcoming int }{{4, 0, 0}, {100, 0, 13}, {100, 2, 21}} {
		r := frozenRecipe()
		r.LocalSteps = c.localSteps
		f := newFrozenJob(t, r, fromImages)
		computer, set := f.computers[0], f.computers[0].loader.dataset
		a := &announcements{t: t, window: c.window, expected: map[string][]int{}}
		set.Train, set.Test = announced{set.Train, core.Train, a}, announced{set.Test, core.Test, a}
		computer.SetPrefetcher(a)
		for step, block := 0, (tree.Node{Low: 1, High: 2}); step < r.Sequence().Len(); step++ {
			computer.SetAssignedBlocks([]tree.Node{block})
			if helped := (tree.Node{High: 1}); step == 1 {
				clear(a.expected) // they are announced again, which a Loader ignores
				computer.Schedule(step, []tree.Node{helped})
				computer.ComputeBlock(&optim.State{Params: f.params}, step, helped, make([]float32, computer.GradientLen(step, helped)), nil)
			}
			computer.Schedule(step, []tree.Node{block})
			computer.ComputeBlock(&optim.State{Params: f.params}, step, block, make([]float32, computer.GradientLen(step, block)), nil)
			if upcoming := len(a.expected[core.Train]) + len(a.expected[core.Test]); step == 0 && upcoming < c.upcoming {
				t.Errorf("%+v: only %d examples are announced after the first step", c, upcoming)
			}
		}
		if left := slices.Concat(a.expected[core.Train], a.expected[core.Test]); len(left) > 0 {
			t.Errorf("%+v: %v were announced in vain", c, left)
		}
	}
}

// The leader divides the blocks again for a new stage, so the examples of its steps are announced only then.
func TestAnnouncementsEndWithTheStage(t *testing.T) {
	r := frozenRecipe()
	r.Stages = []job.Stage{{Epochs: 1, Freeze: []string{nn.Backbone}}, {}}
	f := newFrozenJob(t, r, fromImages)
	computer, set := f.computers[0], f.computers[0].loader.dataset
	a := &announcements{t: t, window: 100, expected: map[string][]int{}}
	set.Train, set.Test = announced{set.Train, core.Train, a}, announced{set.Test, core.Test, a}
	computer.SetPrefetcher(a)
	for step, all := 0, (tree.Node{High: 2}); r.StageAt(step).Index == 0; step++ {
		computer.Schedule(step, []tree.Node{all})
		computer.ComputeBlock(&optim.State{Params: f.params}, step, all, make([]float32, computer.GradientLen(step, all)), nil)
		computer.PrefetchWhileIdle(neverStop)
	}
	if read, unread := f.train.reads.Load(), len(a.expected[core.Train]); read != frozenTrain || unread > 0 {
		t.Errorf("a stage of %d examples has read %d, and announced %d more", frozenTrain, read, unread)
	}
}

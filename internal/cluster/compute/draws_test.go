package compute

import (
	"context"
	"slices"
	"sync"
	"testing"

	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/test/datafiles"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

var drawn = datafiles.Script{Trained: frozenTrain, Tested: frozenTest, Draws: 3, Side: 6}

func openScript(t *testing.T, s datafiles.Script) *core.Set {
	set, err := data.Open("script", s.Write(t))
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// gradientsOf returns, by epoch, the gradients of all training steps at the initial parameters. p may be nil.
func gradientsOf(t *testing.T, r job.Recipe, set *core.Set, p Prefetcher) [][]float32 {
	r.Data = set.Manifest.ForRecipe()
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	c, err := New(t.Context(), state.NewJob("drawn", r), net, set, nil, pool)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.UseFeatureCache(NewFeatureCache(1<<20), 1<<20)
	c.SetPrefetcher(p)
	params, byEpoch := make([]float32, net.NumParams()), make([][]float32, r.Epochs)
	net.Init(1, params)
	for index := range r.Sequence().Len() {
		if step := r.Sequence().At(index); !step.Evaluation {
			grad, _ := inNodes(c, params, index, tree.Node{Low: 0, High: r.MicroBatches}, 1)
			byEpoch[step.Epoch] = append(byEpoch[step.Epoch], grad...)
		}
	}
	return byEpoch
}

// Each epoch computes what it would on a set that has only the epoch's draw.
func TestEpochsTrainOnTheirDraws(t *testing.T) {
	set := openScript(t, drawn)
	var single []*core.Set
	for draw := range drawn.Draws {
		s := drawn
		s.Draws, s.FirstDraw = 0, draw
		single = append(single, openScript(t, s))
	}
	for name, change := range map[string]func(r *job.Recipe){
		"mixed":       func(r *job.Recipe) { r.Augment = job.Augment{Mixup: 1, Shift: 1} },
		"replacement": func(r *job.Recipe) { r.Sampling, r.EpochExamples = job.SamplingReplacement, 30 },
		"weighted": func(r *job.Recipe) {
			r.Criterion = job.Criterion{Reduction: job.ReductionWeighted, Weight: []float32{0.5, 3}}
		},
		"frozen": func(r *job.Recipe) { r.Weights.Freeze = []string{nn.Backbone} },
	} {
		r := frozenRecipe()
		change(&r)
		got := gradientsOf(t, r, set, nil)
		for draw, alone := range single {
			for epoch, want := range gradientsOf(t, r, alone, nil) {
				if equal := slices.Equal(got[epoch], want); equal != (epoch%drawn.Draws == draw) {
					t.Errorf("%s: epoch %d equals that of draw %d: %t", name, epoch, draw, equal)
				}
			}
		}
	}
}

// A streamedSet streams the examples of a set, and counts those that are read without having been announced.
type streamedSet struct {
	set        *core.Set
	lock       sync.Mutex
	prefetched map[string][]int
	surprises  int
}

func (a *streamedSet) PrefetchExamples(split string, indices []int) {
	a.lock.Lock()
	defer a.lock.Unlock()
	a.prefetched[split] = append(a.prefetched[split], indices...)
}

func (a *streamedSet) MaxPendingExamples() int { return frozenTrain }

func (a *streamedSet) Record(split string, i int, buffer []byte) ([]byte, int) {
	a.lock.Lock()
	defer a.lock.Unlock()
	if !slices.Contains(a.prefetched[split], i) {
		a.surprises++
	}
	return buffer, a.set.Split(split).Example(i, buffer)
}

func (a *streamedSet) Labels(ctx context.Context, split string) ([]int32, error) {
	return a.set.Labels(ctx, split)
}

func TestStreamedDrawsAreAnnounced(t *testing.T) {
	source := &streamedSet{set: openScript(t, drawn), prefetched: map[string][]int{}}
	got := gradientsOf(t, frozenRecipe(), core.FromRecords(t.Context(), source.set.Manifest, source), source)
	if !slices.EqualFunc(got, gradientsOf(t, frozenRecipe(), source.set, nil), slices.Equal) || source.surprises > 0 {
		t.Errorf("other gradients than from memory, or %d examples that were not announced", source.surprises)
	}
}

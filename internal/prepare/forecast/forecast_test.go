package forecast

import (
	"math"
	"testing"

	"convoy/internal/cluster/compute"
	"convoy/internal/prepare"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
)

// rehearsalOf prepares a job on the built-in digits, which has 60,000 training and 10,000 test examples.
func rehearsalOf(t *testing.T, keys ...string) *rehearsal {
	t.Helper()
	f, err := job.ParseOverrides(append([]string{"data=digits", "model=lenet-relu", "epochs=3", "batch=100"}, keys...)...)
	if err != nil {
		t.Fatal(err)
	}
	j, err := prepare.Opener{}.Job(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		t.Fatal(err)
	}
	r := &rehearsal{Machine: Machine{Workers: 1, Threads: 1, FeatureMemory: compute.DefaultFeatureCacheBytes}, job: j, net: net, pool: kernels.NewPool(1)}
	t.Cleanup(r.close)
	return r
}

func (r *rehearsal) mustPhases(t *testing.T) []phase {
	t.Helper()
	all, err := r.phasesOf(r.job.Recipe, func(models.Features) float64 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestPhasesCountTheJobsExamples(t *testing.T) {
	type counts struct{ steps, examples, misses float64 }
	const frozen = "model.freeze=backbone"
	for name, c := range map[string]struct {
		keys          []string
		withoutMemory bool
		want          []counts
	}{
		"plain":          {nil, false, []counts{{1800, 180_000, 0}, {3, 30_000, 0}}},
		"validation":     {[]string{"data.validation=0.1"}, false, []counts{{1620, 162_000, 0}, {4, 28_000, 0}}},
		"views":          {[]string{"evaluation.flip=true", "evaluation.views=last"}, false, []counts{{1800, 180_000, 0}, {3, 40_000, 0}}},
		"frozen":         {[]string{frozen}, false, []counts{{1800, 180_000, 60_000}, {3, 30_000, 10_000}}},
		"frozen, flips":  {[]string{frozen, "augment.flip=true"}, false, []counts{{1800, 180_000, 105_000}, {3, 30_000, 10_000}}},
		"frozen, shifts": {[]string{frozen, "augment.shift=2"}, false, []counts{{1800, 180_000, 0}, {3, 30_000, 10_000}}},
		"no cache":       {[]string{frozen}, true, []counts{{1800, 180_000, 180_000}, {3, 30_000, 30_000}}},
		"stages": {
			[]string{"stages=[{epochs: 2, freeze: [backbone]}, {}]"},
			false,
			[]counts{{1200, 120_000, 60_000}, {2, 20_000, 10_000}, {600, 60_000, 0}, {1, 10_000, 0}},
		},
	} {
		r := rehearsalOf(t, c.keys...)
		if c.withoutMemory {
			r.FeatureMemory = -1
		}
		phases := r.mustPhases(t)
		if len(phases) != len(c.want) {
			t.Fatalf("%s has the phases %+v", name, phases)
		}
		for i, p := range phases {
			if got := (counts{p.steps, math.Round(p.examples), math.Round(p.misses)}); got != c.want[i] {
				t.Errorf("%s, phase %d: got %v, want %v", name, i, got, c.want[i])
			}
		}
	}
}

func TestStoredFeaturesAreNotComputed(t *testing.T) {
	f := models.Features{Examples: 100, Versions: 2, Shared: true}
	cache := cacheModel{tables: []models.Features{f}, limit: f.Bytes(), stored: func(models.Features) float64 { return 0.75 }}
	if got := cache.misses(f, phase{examples: 3000}); got != 50 {
		t.Errorf("%v misses, want a quarter of the 200 entries", got)
	}
}

// Each kind of job must survive a rehearsal, also with steps that are smaller than its own.
func TestEveryPhaseCanBeTimed(t *testing.T) {
	for _, keys := range [][]string{
		{"batch=8000"},
		{"batch=8000", "micro_batches=1", "model=lenet-bn", "data.validation=0.1", "evaluation.shift=1"},
		{"batch=8000", "wire=bf16", "augment.mixup=0.2", "optimizer=adamw"},
		{"local_steps=50"},
		{"augment.flip=true", "stages=[{epochs: 2.5, freeze: [backbone]}, {}]"},
	} {
		r := rehearsalOf(t, keys...)
		for _, p := range r.mustPhases(t) {
			s, err := r.timePhase(t.Context(), p, minSampleSeconds/4)
			if seconds := s.seconds(p); err != nil || !(seconds > 0) || math.IsInf(seconds, 0) {
				t.Errorf("%v, phase %+v: %+v, %v", keys, p.phaseKind, s, err)
			}
		}
	}
}

func TestShortJobsAreNotTimed(t *testing.T) {
	r := rehearsalOf(t, "epochs=1", "epoch_examples=200")
	if d, err := r.duration(t.Context()); err != nil || d <= 0 || r.params != nil {
		t.Errorf("%v, %v; the weights were loaded: %t", d, err, r.params != nil)
	}
}

func TestFitSeparatesTheCostOfAStep(t *testing.T) {
	for _, c := range []struct{ half, perStep, perExample float64 }{
		{6, 2, 1},
		{4, 0, 1.25},  // noise gives no negative cost
		{9, 5, 0.625}, // nor more than the limit
	} {
		if perStep, perExample := fit(timing{8, 10}, timing{4, c.half}, 0.5); perStep != c.perStep || perExample != c.perExample {
			t.Errorf("%+v: got %v and %v", c, perStep, perExample)
		}
	}
}

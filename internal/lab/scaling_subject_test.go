//go:build long

package lab

import (
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func withSubject(t *testing.T, overrides ...string) ScalingOptions {
	t.Helper()
	o, set := sound(), data.Digits().Manifest
	set.Val = 100 // for a job that stops early
	f, err := job.ParseOverrides(overrides...)
	if err == nil {
		f, _, err = resolve.Job(f, set)
	}
	if err != nil {
		t.Fatal(err)
	}
	o.Subject = &prepare.Job{File: f, Set: &data.Set{Manifest: set}}
	return o
}

func TestTrialsOfASubject(t *testing.T) {
	o := withSubject(t, "batch=16", "micro_batches=2", "stages=[{epochs: 1, freeze: [backbone]}, {lr_factor: 0.5}]", "early_stop.patience=1", "audit=1")
	trialOf := func(workers int) trial {
		j, err := o.trial(workers)
		if err != nil {
			t.Fatal(err)
		}
		return j
	}
	one, two := trialOf(1), trialOf(2)
	if one.Recipe.Hash() != two.Recipe.Hash() || two.File.Workers != (job.Workers{Min: 2, Max: 2}) {
		t.Errorf("want one recipe, on exactly two workers:\n%s\n%s", one.File.YAML(), two.File.YAML())
	}
	if f := one.File; len(f.Stages) != 1 || f.Stages[0].LRFactor != 0.5 || f.EarlyStop.Patience != 0 || f.Audit != 0 || f.Epochs <= o.Subject.File.Epochs {
		t.Errorf("want only the last stage, and nothing that ends or blocks the job:\n%s", f.YAML())
	}
	o.Mode = Weak
	if r := trialOf(3).Recipe; r.Batch != 48 || r.MicroBatches != 4 {
		t.Errorf("weak: batch %d in %d micro-batches, want 48 in 4", r.Batch, r.MicroBatches)
	}
}

func TestSizes(t *testing.T) {
	cluster := func(o ScalingOptions, workers int) ScalingOptions {
		o.Existing = &ExistingCluster{workers: slices.Repeat([]*api.WorkerStatus{{Threads: 1}}, workers)}
		o.Workers = o.Sizes()
		return o
	}
	if got := cluster(sound(), 3).Workers; !slices.Equal(got, []int{1, 2, 3}) {
		t.Errorf("3 workers: %v", got)
	}
	if got := cluster(sound(), 12).Workers; !slices.Equal(got, []int{1, 2, 4, 8, 12}) {
		t.Errorf("12 workers: %v", got)
	}
	o := cluster(withSubject(t, "micro_batches=2"), 5)
	if w := strings.Join(o.Warnings(), "\n"); !slices.Equal(o.Workers, []int{1, 2}) || !strings.Contains(w, "at most 2 workers") {
		t.Errorf("2 micro-batches: %v, warnings %q", o.Workers, w)
	}
}

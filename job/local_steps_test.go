package job

import (
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
)

// An epoch's local steps take its examples once, in as many steps as the synchronous job, and none
// is larger than a micro-batch.
func TestRoundsLoseNothing(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		sync := Sequence{
			Train: rapid.IntRange(1, 500).Draw(t, "train"), Test: 1, Epochs: 3, Before: 1, Batch: rapid.IntRange(1, 70).Draw(t, "batch"),
			MicroBatches: 1 << rapid.IntRange(0, 3).Draw(t, "levels"), Last: LastBatch{Drop: rapid.Bool().Draw(t, "drop"), Share: rapid.Bool().Draw(t, "share")},
		}
		s := sync
		s.LocalSteps = rapid.IntRange(2, 20).Draw(t, "local")
		next, batches := 0, sync.TrainingPerEpoch()
		for round := range s.TrainingPerEpoch() {
			n := s.Batches(round)
			if n < 1 || n > s.LocalSteps || s.BatchesBefore(round) != batches || s.First(round) != next {
				t.Fatalf("round %d has %d batches after %d, from example %d; want after %d, from %d", round, n, s.BatchesBefore(round), s.First(round), batches, next)
			}
			for i := range s.MicroBatches * n {
				low, high := s.LocalPositions(round, i/n, i%n)
				if low != next || high < low || high-low > (s.Batch+s.MicroBatches-1)/s.MicroBatches {
					t.Fatalf("step %d of replica %d in round %d has [%d, %d) after %d", i%n, i/n, round, low, high, next)
				}
				next = high
			}
			batches += n
		}
		if end := s.PerEpoch(); next != sync.Trained() || s.Batches(end-1) != 0 || s.BatchesBefore(end) != sync.TrainingBefore(sync.PerEpoch()) {
			t.Fatalf("an epoch has %d of %d examples, and ends after batch %d", next, sync.Trained(), s.BatchesBefore(end))
		}
	})
}

// Local steps have the rates of the synchronous job's steps.
func TestRoundsKeepTheSchedule(t *testing.T) {
	for _, lines := range []string{
		"schedule: {type: cosine, warmup_steps: 300}",
		"schedule: {type: step, every: 1, warmup_epochs: 1}",
		"schedule: linear\nstages: [{epochs: 1, warmup: 0.3}, {lr_factor: 0.1}]",
	} {
		_, sync := mustTrain(t, lines)
		_, r := mustTrain(t, lines, "local_steps=9")
		var want []float32
		for step := range sync.Sequence().Len() {
			if !sync.Sequence().At(step).Evaluation {
				want = append(want, sync.LearningRate(step))
			}
		}
		var got []float32
		for step := range r.Sequence().Len() {
			for k := range r.Sequence().Batches(step) {
				got = append(got, r.LocalRate(step, k))
			}
			if r.LearningRate(step) != got[len(got)-1] {
				t.Fatalf("%s: step %d has the rate %v, its last local step %v", lines, step, r.LearningRate(step), got[len(got)-1])
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the %d local rates differ from the %d of the synchronous job", lines, len(got), len(want))
		}
	}
}

func TestCheckpointsCountLocalSteps(t *testing.T) {
	s := Sequence{Train: 160, Test: 1, Epochs: 2, Batch: 10, MicroBatches: 2, LocalSteps: 4}
	var due []int
	for state := range s.Len() + 1 {
		if s.CheckpointDue(10, state) {
			due = append(due, s.BatchesBefore(state))
		}
	}
	if want := []int{12, 20, 32, 32}; !reflect.DeepEqual(due, want) {
		t.Errorf("checkpoints after %v batches, want %v", due, want)
	}
}

func TestOuterOptimizer(t *testing.T) {
	for lines, want := range map[string]Outer{
		"local_steps: 16":                      {Given(0.7), Given(0.85)},
		"local_steps: 4\nouter: {lr: 1}":       {Given(1), Given(0.85)},
		"local_steps: 4\nouter: {momentum: 0}": {Given(0.7), Given(0)},
	} {
		f, r := mustTrain(t, lines)
		back, err := ParseRecipe(r.Canonical())
		if r.Outer != want || err != nil || !reflect.DeepEqual(back, r) {
			t.Errorf("%s: %+v, want %+v; it reads back as %+v, %v", lines, r.Outer, want, back, err)
		}
		for _, file := range []File{f, FileOf(r)} {
			if again, err := Parse(file.YAML(), "job.yaml"); err != nil || again.Recipe(r.Data).Hash() != r.Hash() {
				t.Errorf("another recipe, or %v, from\n%s", err, file.YAML())
			}
		}
	}
}

func TestOneLocalStepIsTheSynchronousJob(t *testing.T) {
	plain, want := mustTrain(t, "")
	f, r := mustTrain(t, "local_steps: 8\nouter: {momentum: 0.5}", "local_steps=1")
	if text := string(r.Canonical()) + string(f.YAML()); r.Hash() != want.Hash() || string(f.YAML()) != string(plain.YAML()) || strings.Contains(text, "local") {
		t.Errorf("got %s", text)
	}
}

func TestWrongLocalSteps(t *testing.T) {
	for lines, want := range map[string]string{
		"local_steps: 0":                       "local_steps 0: want 1 to 4096",
		"local_steps: 5000":                    "local_steps 5000: want 1 to 4096",
		"outer: {lr: 0.7}":                     "outer is for rounds of local steps: set local_steps",
		"local_steps: 4\nouter: {momentum: 1}": "outer.momentum 1: want a finite number from 0 to below 1",
		"local_steps: 4\nouter: {lr: 0}":       "outer.lr 0: want a finite number above 0",
		"local_steps: 999\nepochs: 1\nstages: [{epochs: 0.5}, {lr_factor: 2}]": "each of the 2 stages needs a round",
	} {
		if _, _, err := training(lines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", lines, err, want)
		}
	}
	_, r := mustTrain(t, "local_steps: 4\nouter: {momentum: 0.5}")
	for from, to := range map[string]string{
		`"local_steps":4,`: ``, `"local_steps":4`: `"local_steps":1`, `steps":4`: `steps":-4`, `l_steps":4`: `l_steps":9999`,
		`,"momentum":0.5`: ``, `"momentum":0.5`: `"momentum":2`, `"fp32"`: `"fp32","factors":"link"`,
	} {
		if _, err := ParseRecipe([]byte(strings.Replace(string(r.Canonical()), from, to, 1))); err == nil {
			t.Errorf("a recipe with %s for %s is accepted", to, from)
		}
	}
}

func TestLocalStepsWarnInFineTuning(t *testing.T) {
	for overrides, want := range map[string]bool{
		"local_steps=4 model.weights=w.pt": true,
		"local_steps=4":                    false,
		"model.weights=w.pt":               false,
		"local_steps=4 model.weights=w.pt model.weights_partial=true": false,
	} {
		f, _ := tuned(t, 4000, strings.Fields(overrides)...)
		if got := strings.Join(warningsOf(f, 1), "\n"); strings.Contains(got, "local steps cost") != want {
			t.Errorf("%s: %q", overrides, got)
		}
	}
}

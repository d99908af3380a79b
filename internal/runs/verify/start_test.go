package verify

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/optim"
)

// continued is a recipe that goes on from a state of r after some epochs.
func continued(t testing.TB, r job.Recipe, epochs int, s *optim.State) (job.Recipe, *core.Blob) {
	t.Helper()
	blob, err := state.ToBlob(s)
	if err != nil {
		t.Fatal(err)
	}
	r.Schedule.Start = job.Start{Epochs: epochs, State: s.Digest().String(), Manifest: blob.Manifest().Digest().String()}
	if err := r.Check(); err != nil {
		t.Fatal(err)
	}
	return r, blob
}

// through trains all of a job from a state on and returns the last state and rows.
func through(t testing.TB, r job.Recipe, s *core.Set, from *optim.State) (*optim.State, []*api.StepRow) {
	t.Helper()
	pool := kernels.NewPool(2)
	defer pool.Close()
	j := state.NewJob("job", r)
	m, err := newMachine(t.Context(), j, begin{from, 0}, digest.Chain0(j.RecipeHash, from.Digest()), s, nil, Options{Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer m.computer.Close()
	var rows []*api.StepRow
	for range j.StepSequence.Len() {
		rows = append(rows, m.compute(0, false, nil))
		m.apply(rows[len(rows)-1])
	}
	return m.trainState.State(), rows
}

func initial(t testing.TB, r job.Recipe) *optim.State {
	t.Helper()
	s, err := models.Initial(r)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestContinuedIsTheSame: where the schedule does not depend on the job's length, a
// training in two jobs gives the states of one job, bit for bit, with everything
// random in it and the last batch of an epoch smaller.
func TestContinuedIsTheSame(t *testing.T) {
	s := set(t, 50)
	layers := func(list string) string { return "model={layers: [" + list + ", {type: linear, out: 10}]}" }
	for name, overrides := range map[string][]string{
		"all of it": {"schedule={type: step, milestones: [1, 3], gamma: 0.5, warmup_steps: 9}"},
		"nesterov": {
			"optimizer={lr: 0.1, momentum: 0.9, nesterov: true, clip_norm: 0.5}", "schedule={type: step, every: 2}",
			layers("{type: flatten}, {type: linear, out: 9}, {type: tanh}, {type: dropout, rate: 0.3}"),
		},
		"no momentum": {"optimizer={momentum: 0, clip_norm: 0}", "augment={shift: 0, crop: 1, flip: true, brightness: 0.2}"},
		"bf16":        {"wire=bf16", layers("{type: conv, out: 3, kernel: 5, padding: 2}, {type: relu}, {type: maxpool, kernel: 2}, {type: flatten}")},
		"lenet":       {"model=lenet-relu", "input.resize=28", "batch=16"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			whole := recipe(t, s, append(overrides, "epochs=5")...)
			want, rows := through(t, whole, s, initial(t, whole))

			short := whole
			short.Epochs = 2
			middle, _ := through(t, short, s, initial(t, short))
			rest, blob := continued(t, whole, 2, middle)
			from := initial(t, rest)
			if err := state.LoadWarmStartState(rest, blob, from); err != nil {
				t.Fatal(err)
			}
			got, later := through(t, rest, s, from)
			if got.Digest() != want.Digest() {
				t.Errorf("2 and 3 epochs give %s, 5 epochs %s", got.Digest(), want.Digest())
			}
			rows = rows[len(rows)-len(later):]
			for i, r := range later {
				if !slices.Equal(r.GradientDigest, rows[i].GradientDigest) || r.LearningRate != rows[i].LearningRate {
					t.Fatalf("step %d has another gradient or learning rate than the one longer job", i)
				}
			}
		})
	}
}

// TestVerifyContinued verifies a run that started from another one's last state.
func TestVerifyContinued(t *testing.T) {
	s := set(t, 50)
	first := recipe(t, s)
	last, _ := through(t, first, s, initial(t, first))
	longer := first
	longer.Epochs = 6
	r, blob := continued(t, longer, 3, last)
	run := trainedFrom(t, s, r, last.Snapshot().State(), asIs)
	if e := run.rows[0].Epoch; e != 4 {
		t.Errorf("the first epoch is %d, want 4", e)
	}
	pool := kernels.NewPool(2)
	defer pool.Close()
	again := run.run()
	again.Start = func(context.Context) (*core.Blob, error) { return nil, errors.New("gone") }
	if _, err := again.Verify(t.Context(), Options{To: -1, Pool: pool}); err == nil || !strings.Contains(err.Error(), "gone") {
		t.Errorf("without the state that it started from: %v", err)
	}
	again.Start = func(context.Context) (*core.Blob, error) { return blob, nil }
	report, err := again.Verify(t.Context(), Options{To: -1, Pool: pool})
	if err != nil || report.First != nil || report.Verified != len(run.rows) {
		t.Errorf("%+v, %v", report, err)
	}
}

// TestDiffContinued compares a training in one job with the second part of one in two.
func TestDiffContinued(t *testing.T) {
	s := set(t, 50)
	whole := recipe(t, s)
	first := whole
	first.Epochs = 1
	middle, _ := through(t, first, s, initial(t, first))
	r, _ := continued(t, whole, 1, middle)
	a, b := trained(t, s, whole, asIs), trainedFrom(t, s, r, middle, asIs)
	got, err := Diff(a.side(), b.side())
	if err != nil || got.First != nil || got.Common() != 16 || got.BeforeA != 8 || got.BeforeB != 0 || len(got.Recipe) != 3 {
		t.Errorf("%+v, %v", got, err)
	}
	b.rows[5].Correct++
	if got, err = Diff(b.side(), a.side()); err != nil || got.First == nil || got.First.Step != 5 || got.BeforeB != 8 {
		t.Errorf("%+v, %v", got, err)
	}
}

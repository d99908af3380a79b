package state

import (
	"math"
	"path/filepath"
	"slices"
	"testing"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/ledger"
	"convoy/job"
	"convoy/optim"
)

// The validation of epoch e has the loss plateauLosses[e] and plateauCorrect[e] right answers of 10.
// Its training steps have the loss 20 − plateauLosses[e].
var (
	plateauLosses  = []float64{9, 7, 8, 6.5, 6.5, 8, 6.25, 6, 7, 7, 7, 7}
	plateauCorrect = []int{1, 2, 3, 3, 4, 7, 8, 8, 9, 10, 10, 10}
)

// plateauTrainState is at the start of a job of plain SGD with two training steps in an epoch. Its two
// parameters have the rates 0.5 and 0.125.
func plateauTrainState(t *testing.T, overrides ...string) *TrainState {
	f, err := job.ParseOverrides(append([]string{
		"epochs=12", "batch=10", "micro_batches=1", "optimizer.lr=0.5", "schedule=plateau", "parameter_groups=[{tensors: [b], lr_factor: 0.25}]",
	}, overrides...)...)
	if err != nil {
		t.Fatal(err)
	}
	d := testJob().Recipe.Data
	d.Train, d.Val = 20, 10
	j := NewJob("job-1", f.Recipe(d))
	s := optim.StateFor(j.Recipe, []gradient.Tensor{{Name: "a.weight", Dims: []int{1}}, {Name: "b.weight", Dims: []int{1}}}, make([]float32, 2))
	return NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
}

// plateauStep applies a step whose gradient is 1 to parameters that are 0, so that these become the
// negated rates. It returns the step's row.
func plateauStep(ts *TrainState) *api.LedgerRow {
	step := ts.Job().StepSequence.At(ts.Step())
	sums, data := digest.Sums{Loss: 10 * plateauLosses[step.Epoch], Correct: plateauCorrect[step.Epoch], Top5: 10, Examples: 10}, []float32(nil)
	if !step.Evaluation {
		sums.Loss, data = 200-sums.Loss, []float32{1, 1}
		clear(ts.State().Params)
	}
	row := ts.NewLedgerRow(data, sums)
	ts.Apply(&Gradient{LedgerRow: row, Data: data})
	return &api.LedgerRow{Step: row.Step, Evaluation: step.Evaluation, Final: step.Final, LossSum: row.LossSum, Correct: row.Correct, Examples: row.Examples}
}

// The rates are those of PyTorch's ReduceLROnPlateau for the same results. With stages, they are those
// of a new scheduler from the fifth epoch on. The ledger's readers must find the rates that were applied.
func TestPlateauRatesArePyTorchs(t *testing.T) {
	for name, c := range map[string]struct {
		overrides   []string
		main, group []float64 // for each epoch; a nil group has a quarter of main
	}{
		"min_lr and eps": {
			[]string{"schedule={factor: 0.5, patience: 0, min_lr: 0.1, epsilon: 0.006}", "parameter_groups=[{tensors: [b], lr_factor: 0.25, min_lr: 0.01}]"},
			[]float64{0.5, 0.5, 0.5, 0.25, 0.25, 0.125, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1},
			[]float64{0.125, 0.125, 0.125, 0.0625, 0.0625, 0.03125, 0.015625, 0.015625, 0.015625, 0.015625, 0.015625, 0.015625},
		},
		"threshold and cooldown": {
			[]string{"schedule={factor: 0.5, patience: 1, threshold: 0.2, cooldown: 2}"},
			[]float64{0.5, 0.5, 0.5, 0.5, 0.25, 0.25, 0.25, 0.25, 0.125, 0.125, 0.125, 0.125},
			nil,
		},
		"an accuracy that gains exactly the threshold": {
			[]string{"schedule={metric: accuracy, patience: 1, threshold: 0.1, threshold_mode: abs}"},
			[]float64{0.5, 0.5, 0.5, 0.5, 0.5, 0.05, 0.05, 0.05, 0.05, 0.005, 0.005, 0.005},
			nil,
		},
		"training loss": {
			[]string{"schedule={metric: train_loss, factor: 0.5, patience: 2}"},
			[]float64{0.5, 0.5, 0.5, 0.5, 0.25, 0.25, 0.25, 0.125, 0.125, 0.125, 0.0625, 0.0625},
			nil,
		},
		"stages": {
			[]string{"schedule={factor: 0.5, patience: 0}", "stages=[{epochs: 4}, {lr_factor: 2}]"},
			[]float64{0.5, 0.5, 0.5, 0.25, 1, 1, 0.5, 0.5, 0.5, 0.25, 0.125, 0.0625},
			nil,
		},
	} {
		ts, tracker := plateauTrainState(t, c.overrides...), ledger.RateTracker{}
		for r := &ts.Job().Recipe; ts.Step() < r.Sequence().ModelStep(); {
			epoch, row := r.Sequence().At(ts.Step()).Epoch, plateauStep(ts)
			tracker.AddRow(r, row)
			want := []float64{c.main[epoch], c.main[epoch] / 4, c.main[epoch]}
			if c.group != nil {
				want[1] = c.group[epoch]
			}
			got := []float32{-ts.State().Params[0], -ts.State().Params[1], tracker.Rate(r)}
			if !slices.EqualFunc(got, want, func(a float32, b float64) bool { return math.Abs(float64(a)/b-1) < 1e-7 }) {
				t.Fatalf("%s: step %d has the rates %v, want %v", name, row.Step, got, want)
			}
		}
	}
}

// Each state is fetched from a replica, stored and loaded. Training must then go on to the same end.
func TestPlateauStatesTravel(t *testing.T) {
	for _, overrides := range [][]string{
		{"schedule={metric: train_loss, patience: 1, cooldown: 1}", "epochs=8", "average.decay=0.5"},
		{"schedule={patience: 0}", "epochs=7", "stages=[{epochs: 3.5}, {lr_factor: 2}]"},
	} {
		staying, moving, path := plateauTrainState(t, overrides...), plateauTrainState(t, overrides...), filepath.Join(t.TempDir(), "state")
		for j := staying.Job(); staying.Step() < j.StepSequence.Len(); {
			plateauStep(staying)
			plateauStep(moving)
			fetched, err := FetchState(t.Context(), &fakeReplica{states: sent(t, moving)}, &api.FetchStateRequest{Job: "job-1"}, moving.NewEmptyState)
			if err != nil {
				t.Fatalf("state %d: %v", moving.Step(), err)
			}
			sum, loaded := staying.State().Digest(), moving.NewEmptyState()
			if due := staying.StateDigest(); !due.IsZero() && due != sum {
				t.Fatalf("state %d has another digest than the training state says", staying.Step())
			}
			if _, err := checkpoint.Write(path, fetched.State, checkpoint.Meta{Recipe: j.Recipe, Step: fetched.Step, Digest: sum}); err != nil {
				t.Fatal(err)
			}
			if _, err := checkpoint.Load(path, loaded); err != nil {
				t.Fatal(err)
			}
			moving = NewTrainState(j, loaded, fetched.Step, fetched.ChainHash)
		}
	}
}

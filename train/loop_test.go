package train_test

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/runs/verify"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/kernels"
	"convoy/train"
)

// loopJob has a schedule and a moving average that both depend on the planned number of epochs.
var loopJob = []string{"epochs=4", "optimizer.lr=0.01", "schedule=cosine", "average={decay: 0.9, ramp: 1}", "checkpoint.every=1000"}

// deciding returns a context whose loop makes the given decisions, by the number of trained epochs. It appends
// the number of each epoch that awaits its verdict to seen.
func deciding(t *testing.T, seen *[]int, decisions map[int]train.EpochDecision) context.Context {
	var history []runs.EpochJSON
	return train.WithEpochBody(t.Context(), func(_ context.Context, end train.EpochEnd) (train.EpochDecision, error) {
		history = append(history, end.History...)
		if end.Starts {
			return decisions[end.Epochs], nil
		}
		*seen = append(*seen, end.Epochs)
		if _, err := os.Stat(end.Checkpoint); err != nil || len(history) != end.Epochs || history[end.Epochs-1].Epoch != end.Epochs {
			t.Errorf("epoch %d ends with a history of %d, and its checkpoint: %v", end.Epochs, len(history), err)
		}
		return decisions[end.Epochs], nil
	})
}

func mustRun(ctx context.Context, t *testing.T, file job.File) *train.Result {
	t.Helper()
	result, err := train.Run(ctx, file, train.Options{Threads: 1, Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func jobFileOf(t *testing.T, dir string) job.File {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(dir, rundir.JobFile))
	if err != nil {
		t.Fatal(err)
	}
	file, err := job.Parse(source, rundir.JobFile)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// checkRepeats trains a run's job file without a loop, and recomputes the run's own steps.
func checkRepeats(t *testing.T, result *train.Result) {
	t.Helper()
	again := mustRun(t.Context(), t, jobFileOf(t, result.Dir))
	if again.Digest != result.Digest || again.RecipeHash != result.RecipeHash || again.StoppedEarly {
		t.Errorf("the job file gives digest %s of recipe %s, the loop gave %s of %s", again.Digest, again.RecipeHash, result.Digest, result.RecipeHash)
	}
	record, err := runs.Open(result.Dir).Record(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	if report, err := record.Verify(t.Context(), verify.Options{To: -1, Pool: pool}); err != nil || report.First != nil {
		t.Errorf("verify: %+v, %v", report.First, err)
	}
}

func TestALoopRecordsItsRates(t *testing.T) {
	inPhotos(t)
	file := parse(t, "epochs=4", "optimizer.lr=0.01", "schedule=constant", "parameter_groups=[{tensors: [0], lr_factor: 0.5}]")
	var seen []int
	result := mustRun(deciding(t, &seen, map[int]train.EpochDecision{
		0: {Rates: train.GroupRates{"": 0.005, "0": 0.0025}},
		1: {Rates: train.GroupRates{"": 0, "0": 0}},
		2: {Rates: train.GroupRates{"": 0.02, "0": 0.04}},
	}), t, file)
	rates := lists.Map(result.History, func(e train.Epoch) float64 { return math.Round(1e6 * float64(e.LearningRate)) })
	if !slices.Equal(seen, []int{1, 2, 3}) || !slices.Equal(rates, []float64{5e3, 0, 2e4, 2e4}) {
		t.Errorf("the body saw the epochs %v, which had the rates %v millionths", seen, rates)
	}
	if h := result.History; h[0].Deciding().Loss != h[1].Deciding().Loss || h[1].Deciding().Loss == h[2].Deciding().Loss {
		t.Errorf("only the epoch with the rate 0 should keep the loss: %+v", h)
	}
	if got := lists.Map(jobFileOf(t, result.Dir).Schedule.Changes, job.RateChange.String); !slices.Equal(got, []string{"{after: 0, factor: 0.5}", "{after: 1, factor: 0}", "{after: 2, factor: 2, lr_factors: [2]}"}) {
		t.Errorf("changes %q", got)
	}
	checkRepeats(t, result)
}

func TestALoopGetsItsRatesExactly(t *testing.T) {
	inPhotos(t)
	wanted, decisions := []float32{0.001, 0.01, 0.1, 0.07, 0.011}, map[int]train.EpochDecision{}
	for epoch, rate := range wanted {
		decisions[epoch] = train.EpochDecision{Rates: train.GroupRates{"": float64(rate)}}
	}
	result := mustRun(deciding(t, new([]int), decisions), t, parse(t, "epochs=5", "optimizer.lr=0.02", "schedule=constant"))
	if got := lists.Map(result.History, func(e train.Epoch) float32 { return e.LearningRate }); !slices.Equal(got, wanted) {
		t.Errorf("the epochs had the rates %v", got)
	}
	checkRepeats(t, result)
}

func TestALoopThatEndsEarlyRepeatsAndResumes(t *testing.T) {
	skip.Long(t)
	for _, validation := range []string{"none", "0.2"} {
		t.Run(validation, func(t *testing.T) {
			inPhotos(t)
			file := parse(t, append(slices.Clone(loopJob), "data.validation="+validation)...)
			var seen []int
			stopped := mustRun(deciding(t, &seen, map[int]train.EpochDecision{2: {Stop: true}}), t, file)
			if s, err := runs.Open(stopped.Dir).Status(t.Context()); err != nil || !s.Phase.Ended() || stopped.Epochs != 2 {
				t.Fatalf("the run has %d epochs, and the status %v, %v", stopped.Epochs, s, err)
			}
			checkRepeats(t, stopped)

			resumed, err := train.Resume(deciding(t, &seen, nil), stopped.Dir, train.Options{}, "epochs=4")
			if err != nil {
				t.Fatal(err)
			}
			whole := mustRun(t.Context(), t, file)
			if resumed.Digest != whole.Digest || resumed.Dir != stopped.Dir || len(resumed.History) != 4 || !slices.Equal(seen, []int{1, 2, 3}) {
				t.Errorf("resumed in %s to digest %s after the bodies %v; want %s", resumed.Dir, resumed.Digest, seen, whole.Digest)
			}
		})
	}
}

func TestALoopThatItsRecordCannotHoldIsRefusedBeforeItsFirstEpoch(t *testing.T) {
	inPhotos(t)
	var seen []int
	_, err := train.Run(deciding(t, &seen, nil), parse(t, "epochs=66667", "parameter_groups=[{tensors: [0]}]"), train.Options{})
	if !errors.Is(err, train.ErrBadInput) || !strings.Contains(err.Error(), "66666 epochs") || len(seen) > 0 {
		t.Errorf("the body saw the epochs %v: %v", seen, err)
	}
}

// The planned changes stand for those of a long loop. They exceed the limits of a job file and of a cluster's entry.
func TestALongRecordChangesAndRepeats(t *testing.T) {
	inPhotos(t)
	file := parse(t, "epochs=3", "optimizer.lr=0.01", "schedule=constant")
	for epoch := range 20_000 {
		file.Schedule.Changes = append(file.Schedule.Changes, job.RateChange{After: 3 + epoch, Factor: 1 / float32(3+epoch)})
	}
	var seen []int
	result := mustRun(deciding(t, &seen, map[int]train.EpochDecision{1: {Rates: train.GroupRates{"": 0.005}}}), t, file)
	if n, rate := len(jobFileOf(t, result.Dir).Schedule.Changes), result.History[1].LearningRate; n != 20_001 || rate != 0.005 {
		t.Errorf("the job file has %d changes, and epoch 2 had the rate %v", n, rate)
	}
	checkRepeats(t, result)
}

// A crash can come between a decision's two records, the job file and the Raft log.
func TestResumingCompletesAChangeOfRates(t *testing.T) {
	inPhotos(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupt := func(ctx context.Context, end train.EpochEnd) (train.EpochDecision, error) {
		if end.Starts {
			return train.EpochDecision{}, nil
		}
		cancel()
		<-ctx.Done()
		return train.EpochDecision{}, ctx.Err()
	}
	if _, err := train.Run(train.WithEpochBody(ctx, interrupt), parse(t, loopJob...), train.Options{Dir: "run"}); !errors.Is(err, train.ErrInterrupted) {
		t.Fatalf("the run ended with %v", err)
	}
	file := jobFileOf(t, "run")
	file.Schedule.Changes = []job.RateChange{{After: 1, Factor: 0.5}}
	if err := runs.WriteRecord("run", file.YAML()); err != nil {
		t.Fatal(err)
	}
	var seen []int
	result, err := train.Resume(deciding(t, &seen, map[int]train.EpochDecision{3: {Stop: true}}), "run", train.Options{})
	if err != nil || !slices.Equal(seen, []int{2, 3}) {
		t.Fatalf("the body saw the epochs %v: %v", seen, err)
	}
	checkRepeats(t, result)

	file = jobFileOf(t, "run")
	file.Schedule.Changes[0].Factor = 0.25
	if err := runs.WriteRecord("run", file.YAML()); err != nil {
		t.Fatal(err)
	}
	if _, err := train.Resume(t.Context(), "run", train.Options{}); !errors.Is(err, train.ErrBadInput) || !rundir.Exists(result.ModelFile) {
		t.Errorf("with another rate for an epoch that was trained: %v", err)
	}
}

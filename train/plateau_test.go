package train_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"convoy/internal/lists"
	"convoy/test/clustertest"
	"convoy/train"
)

// neverImproving is a plateau schedule whose threshold no epoch after the first can reach.
const neverImproving = "schedule={type: plateau, factor: 0.5, patience: 1, cooldown: 1, threshold: 100, threshold_mode: abs}"

func ratesOf(r *train.Result) []float32 {
	return lists.Map(r.History, func(e train.Epoch) float32 { return e.LearningRate })
}

func TestPlateauSurvivesResuming(t *testing.T) {
	inPhotos(t)
	run := func(ctx context.Context, epochs string, o train.Options) (*train.Result, error) {
		return train.Run(ctx, parse(t, "optimizer={lr: 0.04, momentum: 0.5}", neverImproving, "epochs="+epochs), o)
	}
	whole, err := run(t.Context(), "7", train.Options{})
	if want := []float32{0.04, 0.04, 0.04, 0.02, 0.02, 0.02, 0.01}; err != nil || !slices.Equal(ratesOf(whole), want) {
		t.Fatalf("%+v, %v; want the rates %v", whole, err, want)
	}
	if whole.ValidationAccuracy == nil {
		t.Errorf("the schedule has no validation split to follow: %+v", whole.Summary)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	fourEpochs := 4 * int(whole.Steps) / 7
	remove := clustertest.StallAfter("small-conv", fourEpochs+2)
	_, err = run(ctx, "7", train.Options{Dir: "cancelled", Events: func(e train.Event) {
		if step, ok := e.(train.Step); ok && int(step.Status.GetStep()) >= fourEpochs {
			cancel()
		}
	}})
	remove()
	if !errors.Is(err, train.ErrInterrupted) {
		t.Fatalf("a cancelled run ended with %v", err)
	}
	if got, err := train.Resume(t.Context(), "cancelled", train.Options{Workers: 2}); err != nil || got.Digest != whole.Digest {
		t.Errorf("resumed: %+v, %v; want digest %s", got, err, whole.Digest)
	}

	short, err := run(t.Context(), "3", train.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := train.Resume(t.Context(), short.Dir, train.Options{}, "epochs=7"); err != nil || got.Digest != whole.Digest || !slices.Equal(ratesOf(got), ratesOf(whole)[3:]) {
		t.Errorf("continued: %+v, %v; want digest %s", got, err, whole.Digest)
	}
	if got, err := train.Resume(t.Context(), short.Dir, train.Options{}, "epochs=4", "optimizer.lr=0.03"); err != nil || ratesOf(got)[0] != 0.03 {
		t.Errorf("continued with another rate: %+v, %v", got, err)
	}
}

// Rounds of local steps under a plateau schedule must train like a step schedule with the same rates.
func TestPlateauReachesLocalSteps(t *testing.T) {
	inPhotos(t)
	var losses [2]float64
	for i, schedule := range []string{neverImproving, "schedule={type: step, milestones: [3], gamma: 0.5}"} {
		got, err := train.Run(t.Context(), parse(t, "optimizer.lr=0.04", "local_steps=2", "epochs=4", "data.validation=0.1", schedule), train.Options{})
		if err != nil {
			t.Fatal(err)
		}
		losses[i] = got.History[3].TrainLoss
	}
	if losses[0] != losses[1] {
		t.Errorf("the last epoch has the loss %v, and with a step schedule %v", losses[0], losses[1])
	}
}

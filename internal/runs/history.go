package runs

import (
	"context"
	"fmt"
	"iter"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/ledger"
	"convoy/internal/inspect"
	"convoy/internal/jobs/advice"
	"convoy/internal/system/failure"
	"convoy/job"
)

// EpochJSON is an epoch as -o json prints it.
type EpochJSON struct {
	Epoch         int      `json:"epoch"` // 1-based
	LearningRate  float32  `json:"lr"`    // of the last training step
	TrainLoss     float64  `json:"train_loss"`
	TrainAccuracy float64  `json:"train_accuracy"` // 0 to 1
	TestLoss      float64  `json:"test_loss"`
	TestAccuracy  float64  `json:"test_accuracy"` // 0 to 1
	TestTop5      *float64 `json:"test_top5"`     // 0 to 1; null with 5 classes or fewer
	Seconds       float64  `json:"seconds"`
}

// History is the outcome of a job's epochs.
type History struct {
	recipe job.Recipe
	epochs []ledger.Epoch
}

// HistoryOf reads the ledger of a cluster's job.
func HistoryOf(ctx context.Context, cl *client.Client, s *api.JobStatus) (History, error) {
	return HistoryFrom(s, cl.Rows(ctx, s.GetJob(), 0))
}

func HistoryFrom(s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) (h History, err error) {
	if h.recipe, err = job.ParseRecipe([]byte(s.GetRecipe())); err != nil {
		return h, fmt.Errorf("job %s: %w", s.GetJob(), err)
	}
	h.epochs, err = ledger.History(h.recipe, rows)
	return h, err
}

// HistoryOnDisk reads the ledger in a run's folder.
func HistoryOnDisk(run string) (h History, err error) {
	record, err := inspect.OpenRecord(run)
	if err != nil {
		return h, failure.Usage(err)
	}
	canonical, err := record.Recipe()
	if err != nil {
		return h, fmt.Errorf("run %s: %w", run, err)
	}
	if h.recipe, err = job.ParseRecipe(canonical); err != nil {
		return h, fmt.Errorf("run %s: %w", run, err)
	}
	h.epochs, err = ledger.History(h.recipe, record.Rows())
	return h, err
}

// Advice says what to do if the network did not learn. again trains the job again.
func (h History) Advice(again string) string { return advice.Of(h.epochs, h.recipe, again) }

func (h History) JSON() []EpochJSON {
	list := make([]EpochJSON, len(h.epochs))
	for i, e := range h.epochs {
		list[i] = EpochJSON{
			Epoch: e.Epoch, LearningRate: e.LearningRate, TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy,
			TestLoss: e.TestLoss, TestAccuracy: e.TestAccuracy, Seconds: e.Took.Round(time.Millisecond).Seconds(),
		}
		if h.recipe.Data.Classes > 5 {
			list[i].TestTop5 = &h.epochs[i].TestTop5
		}
	}
	return list
}

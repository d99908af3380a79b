package main

import (
	"context"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cluster/ledger"
	"convoy/internal/inspect"
	"convoy/internal/jobs/advice"
	"convoy/internal/text"
	"convoy/job"
)

func jobHistoryCommand(r *remote) *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:   "history JOB|RUN",
		Short: "Print loss and accuracy of each epoch",
		Long: `Prints a line for each finished epoch: its learning rate, its mean loss and
accuracy on the training examples, each measured before the step's update, and
then loss, top-1 and top-5 accuracy on the test examples. There is no top-5
accuracy with five classes or fewer. The time excludes the first step and
interruptions. RUN is the folder of a run, which may still be training.`,
		Example: "  coordinator job history lenet-relu-k3v9qa\n  coordinator job history runs/lenet-relu-1 -o json",
		Args:    one(aJob + ", or a run's folder"),
		RunE: func(c *cobra.Command, args []string) (err error) {
			var h history
			if onDisk(args[0]) {
				h, err = historyOnDisk(args[0])
			} else {
				err = r.with(func(cl *client.Client) error {
					s, err := cl.Status(c.Context(), args[0])
					if err == nil {
						h, err = historyOf(c.Context(), cl, s)
					}
					return err
				})
			}
			if err != nil {
				return err
			}
			if o == jsonOutput {
				return writeJSON(c.OutOrStdout(), h.json())
			}
			return printHistory(c.OutOrStdout(), h.json())
		},
	}
	o.flag(c)
	return c
}

// epochJSON is an epoch as -o json prints it.
type epochJSON struct {
	Epoch         int      `json:"epoch"` // 1-based
	LearningRate  float32  `json:"lr"`    // of the last training step
	TrainLoss     float64  `json:"train_loss"`
	TrainAccuracy float64  `json:"train_accuracy"` // 0 to 1
	TestLoss      float64  `json:"test_loss"`
	TestAccuracy  float64  `json:"test_accuracy"` // 0 to 1
	TestTop5      *float64 `json:"test_top5"`     // 0 to 1; null with 5 classes or fewer
	Seconds       float64  `json:"seconds"`
}

// history is the outcome of a job's epochs.
type history struct {
	recipe job.Recipe
	epochs []ledger.Epoch
}

// historyOf reads the ledger of a cluster's job.
func historyOf(ctx context.Context, cl *client.Client, s *api.JobStatus) (history, error) {
	return historyFrom(s, cl.Rows(ctx, s.GetJob(), 0))
}

func historyFrom(s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) (h history, err error) {
	if h.recipe, err = job.ParseRecipe([]byte(s.GetRecipe())); err != nil {
		return h, fmt.Errorf("job %s: %w", s.GetJob(), err)
	}
	h.epochs, err = ledger.History(h.recipe, rows)
	return h, err
}

// historyOnDisk reads the ledger in a run's folder.
func historyOnDisk(run string) (h history, err error) {
	record, err := inspect.OpenRecord(run)
	if err != nil {
		return h, cli.Usage(err)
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

// advice says what to do if the network did not learn. again trains the job again.
func (h history) advice(again string) string { return advice.Of(h.epochs, h.recipe, again) }

func (h history) json() []epochJSON {
	list := make([]epochJSON, len(h.epochs))
	for i, e := range h.epochs {
		list[i] = epochJSON{
			Epoch: e.Epoch, LearningRate: e.LearningRate, TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy,
			TestLoss: e.TestLoss, TestAccuracy: e.TestAccuracy, Seconds: e.Took.Round(time.Millisecond).Seconds(),
		}
		if h.recipe.Data.Classes > 5 {
			list[i].TestTop5 = &h.epochs[i].TestTop5
		}
	}
	return list
}

func printHistory(w io.Writer, history []epochJSON) error {
	heading := []string{"EPOCH", "LR", "TRAIN LOSS", "TRAIN ACCURACY", "TEST LOSS", "TOP-1", "TOP-5", "SECONDS"}
	rows := [][]string{heading}
	for _, e := range history {
		five := ""
		if e.TestTop5 != nil {
			five = text.Percent(*e.TestTop5)
		}
		rows = append(rows, []string{
			fmt.Sprint(e.Epoch), fmt.Sprintf("%.4g", e.LearningRate),
			text.Loss(e.TrainLoss), text.Percent(e.TrainAccuracy),
			text.Loss(e.TestLoss), text.Percent(e.TestAccuracy), five, fmt.Sprintf("%.1f", e.Seconds),
		})
	}
	return table(w, rows)
}

package jobcmd

import (
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/text"
)

func historyCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "history JOB|SWEEP|RUN",
		Short: "Print loss and accuracy of each epoch",
		Long: `Prints a line for each finished epoch: the learning rate, the mean training loss
and accuracy, and the loss, top-1 and top-5 accuracy on the validation split. If
there is no validation split, the test split is used. RUN is the folder of a
run, which may still be training.

Training loss and accuracy are measured before each step's update. Top-5
accuracy needs more than five classes. Multi-label jobs show mAP and F1 instead
of accuracy. Regression shows MAE, RMSE and R², or the mean R² of several
targets. The time includes the evaluation, but no pauses or interruptions.`,
		Example: "  coordinator job history lenet-relu-k3v9qa\n  coordinator job history runs/lenet-relu-1 -o json",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				epochs, err := run.History(c.Context())
				if err != nil {
					return err
				}
				return o.Show(c, epochs, func(w io.Writer) error {
					s, _ := run.Status(c.Context()) // the ledger may be whole although the job file is not
					return printHistory(w, epochs, runs.DecidingMetrics(s.GetJobFile()))
				})
			})
		},
	})
}

// printHistory prints the epochs, and below them a final test.
func printHistory(w io.Writer, epochs []runs.EpochJSON, deciding []string) error {
	out := cli.Printer{To: w, Err: follow.PrintHistory(w, epochs, deciding...)}
	if n := len(epochs); n > 0 && epochs[n-1].Validation() != nil {
		if test := epochs[n-1].Test(); test != nil {
			out.Printf("\nafter epoch %d: test loss %s, test %s\n", epochs[n-1].Epoch, text.Loss(test.Loss), apitext.Listed(apitext.Figures(test, deciding...), ", "))
		}
	}
	return out.Err
}

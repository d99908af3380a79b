package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/steptime"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

func plotCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	c := &cobra.Command{
		Use:   "plot JOB|SWEEP|RUN...",
		Short: "Plot the learning curves of one or more runs",
		Long: `Plots the training loss by step and the validation accuracy by epoch, or the
test accuracy if there is no validation split. Multi-label jobs show mAP
instead, and regression shows MAE, or the mean R² of several targets. Several
runs share one picture. RUN is the folder of a run, which may still be training;
JOB is the id of a cluster's job. The file name ends in .svg or .png.`,
		Example: `  coordinator job plot runs/lenet-relu-1 -o curves.svg
  coordinator job plot runs/lenet-1 runs/lenet-relu-1 -o both.png
  coordinator job plot lenet-relu-k3v9qa --addr 10.0.0.5:7070 -o job.png`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if out.Path == "" {
				return failure.Usagef("name the file to draw into with -o")
			}
			file, err := outfile.ClaimPicture(c, out.Path, picture.Formats)
			if err != nil {
				return err
			}
			var drawn []picture.Run
			var losses []string
			var evaluated []*api.Scores
			err = r.WithFinder(c, func(f *runs.Finder) error {
				for _, name := range args {
					run, err := f.Run(c.Context(), name)
					if err != nil {
						return err
					}
					curves, last, err := curvesOf(c.Context(), run, name)
					if err != nil {
						return err
					}
					drawn, evaluated = append(drawn, curves), append(evaluated, last)
					s, _ := run.Status(c.Context()) // a ledger outside its folder has none
					losses = append(losses, apitext.TrainLoss(s))
				}
				return nil
			})
			if err != nil {
				return err
			}
			content, err := picture.Curves(drawn, splitOf(drawn), file.Format)
			if err != nil {
				return err
			}
			if err := file.Write(content); err != nil {
				return err
			}
			return printCurves(c, out, drawn, losses, evaluated)
		},
	}
	out.Flag(c, "SVG or PNG file to write")
	outfile.Flag(c)
	return c
}

// stagesOf returns where the later stages of a canonical recipe begin. Another release's has none.
func stagesOf(canonical []byte) []picture.Stage {
	r, err := job.ParseRecipe(canonical)
	if err != nil {
		return nil
	}
	seq := r.Sequence()
	return lists.Map(steptime.TrainingStages(r)[1:], func(s job.StageSpan) picture.Stage {
		before, _ := r.BatchesOf(s)
		return picture.Stage{Steps: float64(before - seq.BatchesBefore(0)), Epochs: float64(before) / float64(seq.BatchesPerEpoch())}
	})
}

// curvesOf returns a run's training loss by step, its primary metric by epoch, and the last epoch's
// metrics.
func curvesOf(ctx context.Context, run runs.Run, name string) (curves picture.Run, last *api.Scores, err error) {
	curves.Name = filepath.Base(run.ID())
	var tally ledger.EpochAggregator
	canonical, err := run.Recipe()
	if err != nil {
		return curves, nil, err
	}
	curves.Stages = stagesOf(canonical)
	if recipe, err := job.ParseRecipe(canonical); err == nil { // else each row is one step
		tally.Recipe = &recipe
		curves.Metric = recipe.Data.Kind().Leading(recipe.Data.Classes)
	}
	for row, err := range run.Rows(ctx, 0) {
		if err != nil {
			return curves, nil, err
		}
		if row.GetExamples() == 0 {
			return curves, nil, failure.Usagef("the ledger's row of step %d has no examples: see `%s`", row.GetStep(), platform.Coordinator("job", "ledger", platform.Operand(name)))
		}
		if e, ended := tally.AddRow(row); ended && !row.GetBlank() {
			last = e.ScoresForModelSelection()
			curves.Metric = last.Leading()
			leading, _ := last.Metric(curves.Metric)
			curves.Scores = append(curves.Scores, picture.Point{X: float64(e.Number), Y: leading})
			curves.Validated = e.Validation != nil
		} else if !row.GetEvaluation() {
			curves.Loss = append(curves.Loss, picture.Point{X: float64(tally.NumTrainingBatches), Y: ledger.MeanLoss(row)})
		}
	}
	if len(curves.Loss) == 0 {
		return curves, nil, fmt.Errorf("%s has no training steps yet: wait until its first ones are committed", platform.Quote(name))
	}
	return curves, last, nil
}

func splitOf(drawn []picture.Run) string {
	return api.SplitOfAll(drawn, func(r picture.Run) bool { return r.Validated })
}

// printCurves prints what was drawn.
func printCurves(c *cobra.Command, out cli.Destination, drawn []picture.Run, losses []string, evaluated []*api.Scores) error {
	if out.Output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), cli.FileJSON{File: out.Path})
	}
	metric := apitext.Leading(evaluated...)
	rows := [][]string{{"RUN", "STEPS", "LOSS", "EPOCHS", strings.ToUpper(metric)}}
	if split := splitOf(drawn); split != api.SplitOf(nil) {
		rows[0][4] = strings.ToUpper(split + " " + metric)
	}
	for i, r := range drawn {
		last := r.Loss[len(r.Loss)-1]
		rows = append(rows, []string{r.Name, fmt.Sprint(int(last.X)), cmp.Or(losses[i], text.Loss(last.Y)), fmt.Sprint(len(r.Scores)), apitext.LeadingValue(evaluated[i], metric)})
	}
	if err := cli.Table(c.OutOrStdout(), rows); err != nil {
		return err
	}
	return out.Print(c, nil, "drawn into %s", out.Path)
}

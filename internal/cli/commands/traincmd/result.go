package traincmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/progress"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// resultOf returns the result of a finished job.
func resultOf(r *trainRun, s *api.JobStatus, p *progress.Pace, h runs.History) runs.Result {
	speed := p.ImagesPerSecond(r.file.Batch)
	if wall := float64(s.GetEndedUnixNanos()-s.GetStartedUnixNanos()) / 1e9; speed == 0 && wall > 0 {
		speed = float64(s.GetTrainingSteps()) * float64(r.file.Batch) / wall
	}
	res := runs.Result{
		Job: s.GetJob(), Model: r.file.Model, DataJSON: r.about,
		Recipe: json.RawMessage(s.GetRecipe()), RecipeHash: s.GetRecipeHash(),
		Workers: r.workers, WorkersUsed: s.GetWorkersUsed(),
		Epochs: s.GetEpoch(), Steps: s.GetTrainingSteps(), ImagesPerSecond: speed,
		TrainLoss: s.GetTrainLoss(), TestAccuracy: s.GetTestAccuracy(), TestLoss: s.GetTestLoss(), Digest: s.GetDigest(),
		Best: runs.BestOf(s), StoppedEarly: s.GetStoppedEarly(), Reason: s.GetReason(), History: h.JSON(),
	}
	res.Locate(r.dir)
	if s.GetHasTestTop5() {
		res.TestTop5 = &s.TestTop5
	}
	res.Advice = h.Advice(platform.Coordinator("train", "--job", filepath.Join(r.dir, rundir.JobFile)))
	return res
}

// printFinished prints the result of a run if it has finished, and reports whether it has.
func printFinished(c *cobra.Command, r *trainRun) (finished bool, err error) {
	path := filepath.Join(r.dir, rundir.Result)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var res runs.Result
	if err := json.Unmarshal(b, &res); err != nil {
		return false, failure.Usagef("%s: %w: remove the file and resume again, which writes a new one", path, err)
	}
	res.Locate(r.dir)     // the folder may have moved
	if res.Classes == 0 { // of an earlier release
		res.DataJSON = runs.DataOf(res.Recipe)
	}
	if err := r.unedited(res.Recipe); err != nil {
		return false, err
	}
	if _, err := fmt.Fprintf(c.ErrOrStderr(), "the run in %s has already finished\n", platform.Quote(r.dir)); err != nil {
		return true, err
	}
	return true, printResult(c.OutOrStdout(), r, res)
}

func printResult(w io.Writer, r *trainRun, res runs.Result) error {
	if r.output == cli.JsonOutput {
		return cli.WriteJSON(w, res)
	}
	if err := follow.PrintHistory(w, res.History); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	trainLoss := res.TrainLoss
	if n := len(res.History); n > 0 {
		trainLoss = res.History[n-1].TrainLoss // as in the table above
	}
	rows := [][]string{
		{"data", res.DataJSON.String()},
		{"test accuracy", fmt.Sprintf("%.2f %%", 100*res.TestAccuracy)},
		{"train loss", text.Loss(trainLoss)},
		{"images/s", text.Rate(res.ImagesPerSecond)},
		{"digest", res.Digest},
		{"model", cli.PathCell(res.ModelFile)},
	}
	if b := res.Best; b != nil && b.Epoch != res.Epochs {
		rows = append(rows, []string{"best", printable.Text(b.File) + ": " + b.String()})
	}
	if res.Reason != "" {
		rows = append(rows, []string{"finished", res.Reason})
	}
	err := layout.Pairs(w, rows)
	if err != nil {
		return err
	}
	if res.Advice != "" {
		if _, err := fmt.Fprintln(w, "\n"+res.Advice); err != nil {
			return err
		}
	}
	job := filepath.Join(r.dir, rundir.JobFile)
	// Each command has its own line, so that users can copy it. zsh and cmd would read a
	// comment after it as arguments.
	_, err = fmt.Fprintf(layout.Raw(w), `
What next?
  two workers, the same digest:
    %s
  another seed, another digest:
    %s
  other models, your own data:
    %s
`, platform.Coordinator("train", "--job", job, "--workers", "2"), platform.Coordinator("train", "--job", job, "--seed", "2"), platform.Coordinator("train", "--help"))
	return err
}

package main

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
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/layout"
	"convoy/internal/cli/progress"
	"convoy/internal/runs/rundir"
	"convoy/internal/text"
)

// result is what `train -o json` prints.
type result struct {
	Job   string `json:"job"`
	Model string `json:"model"`
	dataJSON
	Recipe          json.RawMessage   `json:"recipe"`
	RecipeHash      string            `json:"recipe_hash"`
	Workers         int               `json:"workers" common:"worker_count"`
	WorkersUsed     map[string]uint64 `json:"workers_used"` // accepted partials by worker
	Epochs          uint32            `json:"epochs"`
	Steps           uint64            `json:"steps" common:"training_steps"` // of training
	ImagesPerSecond float64           `json:"images_per_second"`
	TrainLoss       float64           `json:"train_loss"`    // of the last step
	TestAccuracy    float64           `json:"test_accuracy"` // 0 to 1
	TestLoss        float64           `json:"test_loss"`
	TestTop5        *float64          `json:"test_top5"` // 0 to 1; null with 5 classes or fewer
	Digest          string            `json:"digest"`    // of the last state
	ModelFile       string            `json:"model_file"`
	Best            *bestJSON         `json:"best,omitempty"`
	StoppedEarly    bool              `json:"stopped_early,omitempty"`
	Reason          string            `json:"reason,omitempty"` // as in a job's status
	Advice          string            `json:"advice,omitempty"` // if the network did not learn
	History         []epochJSON       `json:"history"`
}

// resultOf returns the result of a finished job.
func resultOf(r *trainRun, s *api.JobStatus, p *progress.Pace, h history) result {
	speed := p.ImagesPerSecond(r.file.Batch)
	if wall := float64(s.GetEndedUnixNanos()-s.GetStartedUnixNanos()) / 1e9; speed == 0 && wall > 0 {
		speed = float64(s.GetTrainingSteps()) * float64(r.file.Batch) / wall
	}
	res := result{
		Job: s.GetJob(), Model: r.file.Model, dataJSON: r.about,
		Recipe: json.RawMessage(s.GetRecipe()), RecipeHash: s.GetRecipeHash(),
		Workers: r.workers, WorkersUsed: s.GetWorkersUsed(),
		Epochs: s.GetEpoch(), Steps: s.GetTrainingSteps(), ImagesPerSecond: speed,
		TrainLoss: s.GetTrainLoss(), TestAccuracy: s.GetTestAccuracy(), TestLoss: s.GetTestLoss(), Digest: s.GetDigest(),
		Best: bestOf(s), StoppedEarly: s.GetStoppedEarly(), Reason: s.GetReason(), History: h.json(),
	}
	res.locate(r.dir)
	if s.GetHasTestTop5() {
		res.TestTop5 = &s.TestTop5
	}
	res.Advice = h.advice(commandLine("train", "--job", filepath.Join(r.dir, rundir.JobFile)))
	return res
}

// locate sets the paths of the models in a run's folder.
func (res *result) locate(dir string) {
	res.ModelFile = filepath.Join(dir, rundir.Model)
	if res.Best != nil {
		res.Best.File = filepath.Join(dir, rundir.Best)
	}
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
	var res result
	if err := json.Unmarshal(b, &res); err != nil {
		return false, cli.Usagef("%s: %w: remove the file and resume again, which writes a new one", path, err)
	}
	res.locate(r.dir)     // the folder may have moved
	if res.Classes == 0 { // of an earlier release
		res.dataJSON = dataOf(res.Recipe)
	}
	if err := r.unedited(res.Recipe); err != nil {
		return false, err
	}
	if _, err := fmt.Fprintf(c.ErrOrStderr(), "the run in %s has already finished\n", cli.Quote(r.dir)); err != nil {
		return true, err
	}
	return true, printResult(c.OutOrStdout(), r, res)
}

func printResult(w io.Writer, r *trainRun, res result) error {
	if r.output == jsonOutput {
		return writeJSON(w, res)
	}
	if err := printHistory(w, res.History); err != nil {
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
		{"data", res.dataJSON.String()},
		{"test accuracy", fmt.Sprintf("%.2f %%", 100*res.TestAccuracy)},
		{"train loss", text.Loss(trainLoss)},
		{"images/s", text.Rate(res.ImagesPerSecond)},
		{"digest", res.Digest},
		{"model", pathCell(res.ModelFile)},
	}
	if b := res.Best; b != nil && b.Epoch != res.Epochs {
		rows = append(rows, []string{"best", data.Printable(b.File) + ": " + b.String()})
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
`, commandLine("train", "--job", job, "--workers", "2"), commandLine("train", "--job", job, "--seed", "2"), commandLine("train", "--help"))
	return err
}

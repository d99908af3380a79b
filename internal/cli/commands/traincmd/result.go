package traincmd

import (
	"cmp"
	"io"
	"math"
	"path/filepath"
	"slices"

	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/jobs/advice"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/train"
)

func printResult(w io.Writer, o cli.Output, res *train.Result) error {
	if o == cli.JSON {
		return cli.WriteJSON(w, res.Summary)
	}
	out := cli.Printer{To: w, Err: follow.PrintHistory(w, res.History)}
	out.Printf("\n")
	trainLoss := res.TrainLoss
	if n := len(res.History); n > 0 {
		trainLoss = res.History[n-1].TrainLoss // as in the table above
	}
	rows := slices.Concat([][]string{{"data", res.DataJSON.String()}}, accuracyRows(res), [][]string{
		{"train loss", text.Loss(trainLoss)},
		{"images/s", text.Rate(res.ImagesPerSecond)},
		{"digest", res.Digest},
		{"model", layout.Whole(res.ModelFile)},
	})
	if b := res.Best; b != nil && b.Epoch != res.Epochs {
		rows = append(rows, []string{"best", printable.Text(b.File) + ": " + b.String()})
	}
	if res.Reason != "" {
		rows = append(rows, []string{"finished", res.Reason})
	}
	out.Pairs(rows)
	out.Printf("%s", runs.Remarks(res.Advice, res.Cautions))
	printNextSteps(&out, res.Dir, res.Recipe)
	return out.Err
}

func accuracyRows(res *train.Result) (rows [][]string) {
	v := res.Validation()
	if v != nil {
		rows = append(rows, []string{"validation accuracy", text.Percent(v.Accuracy)})
	}
	if !math.IsNaN(res.TestAccuracy) {
		rows = append(rows, []string{"test accuracy", text.Percent(res.TestAccuracy) + follow.OfLastState(res.Epochs, res.Best, v != nil)})
	}
	return rows
}

// printNextSteps names what to do with a finished run. Each command has its own line, so that
// users can copy it: zsh and cmd would read a comment after it as arguments.
func printNextSteps(out *cli.Printer, dir string, recipe []byte) {
	out.To = layout.Raw(out.To)
	out.Printf("\nWhat next?\n")
	step := func(what string, args ...string) { out.Printf("  %s:\n    %s\n", what, platform.Coordinator(args...)) }
	path := filepath.Join(dir, rundir.JobFile)
	f, errFile := source.ReadJobFile(path, nil)
	r, errRecipe := job.ParseRecipe(recipe)
	if errFile == nil && errRecipe == nil && advice.PhotosFromScratch(f, r.Data) {
		step("start from pretrained weights, usually far more accurate", "train", "--data", cmp.Or(f.Data.Dir, f.Data.Name), "--pretrained")
	}
	step("evaluate each class", "model", "eval", dir)
	step("classify your own image", "model", "predict", dir, "IMAGE")
	step("export for other programs", "model", "export", dir, "--out", filepath.Base(dir)+".onnx")
	step("two workers, the same digest", "train", "--job", path, "--workers", "2")
}

func printSweep(w io.Writer, o cli.Output, res *train.SweepResult) error {
	if res.ModelFile == "" {
		return follow.PrintSweep(w, o, res.Record)
	}
	return follow.PrintSweep(w, o, res.Record, []string{"model", layout.Whole(res.ModelFile)}, []string{"job file", layout.Whole(res.JobFile)})
}

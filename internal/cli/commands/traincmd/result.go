package traincmd

import (
	"io"
	"math"
	"path/filepath"
	"slices"

	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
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
	job := filepath.Join(res.Dir, rundir.JobFile)
	// Each command has its own line, so that users can copy it. zsh and cmd would read a
	// comment after it as arguments.
	out.To = layout.Raw(w)
	out.Printf(`
What next?
  two workers, the same digest:
    %s
  another seed, another digest:
    %s
  other models, your own data:
    %s
`, platform.Coordinator("train", "--job", job, "--workers", "2"), platform.Coordinator("train", "--job", job, "--seed", "2"), platform.Coordinator("train", "--help"))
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

func printSweep(w io.Writer, o cli.Output, res *train.SweepResult) error {
	if res.ModelFile == "" {
		return follow.PrintSweep(w, o, res.Record)
	}
	return follow.PrintSweep(w, o, res.Record, []string{"model", layout.Whole(res.ModelFile)}, []string{"job file", layout.Whole(res.JobFile)})
}

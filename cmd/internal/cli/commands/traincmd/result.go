package traincmd

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/api/apitext"
	"convoy/client/advice"
	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/data"
	"convoy/inspect"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/job/reading"
	"convoy/train"
	"convoy/train/source"
)

func printResult(c *cobra.Command, o cli.Output, res *train.Result) error {
	w := c.OutOrStdout()
	if o == cli.JSON {
		noteCautions(c, res.Cautions)
		return cli.WriteJSON(w, res.Summary)
	}
	jobFile, _ := os.ReadFile(filepath.Join(res.Dir, rundir.JobFile)) // without it, fewer metrics are shown
	deciding := runs.DecidingMetrics(string(jobFile))
	out := cli.Printer{To: w, Err: follow.PrintHistory(w, res.History, deciding...)}
	out.Printf("\n")
	trainLoss := res.TrainLoss
	if n := len(res.History); n > 0 {
		trainLoss = res.History[n-1].TrainLoss // as in the table above
	}
	rows := slices.Concat([][]string{{"data", res.DataJSON.String()}}, follow.PooledRows(res.CrossValidation), metricRows(res, deciding), [][]string{
		{"train loss", text.Loss(trainLoss)},
		{"images/s", text.Rate(res.ImagesPerSecond)},
		{"digest", res.Digest},
		{"model", layout.Whole(res.ModelFile)},
	})
	rows = append(rows, follow.FoldFileRows(res.CrossValidation)...)
	if b := res.Best; b != nil && b.Epoch != res.Epochs {
		rows = append(rows, []string{"best", printable.Text(b.File) + ": " + b.Describe(deciding)})
	}
	if res.Reason != "" {
		rows = append(rows, []string{"finished", res.Reason})
	}
	if kept := runs.KeptOut(res.Unfamiliar, res.DataJSON); kept != "" {
		rows = append(rows, []string{"kept out", kept})
	}
	out.Pairs(append(rows, res.Comparison.Rows(res.TestExamples)...))
	out.Printf("%s", runs.Remarks(res.Advice, res.Cautions))
	printNextSteps(&out, res)
	return out.Err
}

// noteCautions tells the person whose JSON goes to a file or a program.
func noteCautions(c *cobra.Command, cautions []runs.Caution) {
	for _, caution := range cautions {
		if caution.IsWarning() {
			cli.Warn(c, caution.Text)
		} else {
			cli.Note(c, caution.Text)
		}
	}
}

func metricRows(res *train.Result, deciding []string) (rows [][]string) {
	v, test := res.Validation(), res.Test()
	metrics := apitext.Shown(deciding, v, test)
	add := func(split string, s *api.Scores, remark string) {
		for i, metric := range metrics {
			if s != nil {
				rows = append(rows, []string{split + " " + apitext.Words(metric), apitext.Metric(s, metric) + text.If(i == 0, remark)})
			}
		}
	}
	add("validation", v, "")
	add("test", test, follow.OfLastState(res.Epochs, res.Best, v != nil))
	return rows
}

// printNextSteps names what to do with a finished run. The commands work in this order, so those
// after `model calibrate` name its file.
func printNextSteps(out *cli.Printer, res *train.Result) {
	dir, next := res.Dir, cli.WhatNext(out)
	path := filepath.Join(dir, rundir.JobFile)
	f, errFile := source.ReadJobFile(path, nil)
	r, errRecipe := job.ParseRecipe(res.Recipe)
	var better advice.Step
	if errFile == nil && errRecipe == nil {
		better = advice.Better(f, r.Data, cmp.Or(res.CrossValidation.Scores(), res.Validation(), res.Test()), dir)
	}
	if better.Args != nil {
		next.Add(better.What, better.Args...)
	}
	if errFile == nil && f.Data.Dir != "" {
		next.Add("find duplicates and other faults in the data", slices.Concat([]string{"data", "check", f.Data.Dir}, reading.Of(f.Data).Arguments())...)
	}
	if folds := advice.Folds(f, r.Data, path, data.IsImported); errFile == nil && errRecipe == nil && folds.Args != nil {
		next.Add(folds.What, folds.Args...)
	}
	if mistakes := advice.Mistakes(dir); (res.TestExamples > 0 || res.CrossValidation != nil) && !slices.Equal(mistakes, better.Args) {
		next.Add("evaluate each class, and draw the worst mistakes", mistakes...)
	}
	next.Try(dir)
	model := dir
	if pooled := res.CrossValidation; pooled != nil && pooled.CalibratedFile != "" {
		model = pooled.CalibratedFile
	} else if errRecipe == nil && max(r.Data.Val, r.Data.Test) >= inspect.FewestToCalibrate {
		next.Add("calibrate the probabilities, and mark images of no class", "model", "calibrate", platform.Operand(dir))
		model = filepath.Join(dir, rundir.Calibrated)
	}
	next.Serve(model)
	next.Export(model, dir, r.Data.Channels)
	next.Add("two workers, the same digest", "train", "--job", path, "--workers", "2")
}

func printSweep(c *cobra.Command, o cli.Output, res *train.SweepResult) error {
	w := c.OutOrStdout()
	if o == cli.JSON {
		noteCautions(c, res.Cautions)
	}
	if res.ModelFile == "" {
		return follow.PrintSweep(w, o, res.Record, res.Cautions)
	}
	return follow.PrintSweep(w, o, res.Record, res.Cautions, []string{"model", layout.Whole(res.ModelFile)}, []string{"job file", layout.Whole(res.JobFile)})
}

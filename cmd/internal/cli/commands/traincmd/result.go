package traincmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/data"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/train"
)

// printResult leaves out the line about the data and the table of candidates if those stand above it already.
func (f *trainFlags) printResult(c *cobra.Command, res *train.Result, saidData bool) error {
	w, o := c.OutOrStdout(), f.output
	if o == cli.JSON {
		return cli.WriteJSON(w, res.Summary)
	}
	jobFile, _ := job.ReadSource(filepath.Join(res.Dir, rundir.JobFile)) // without it, fewer metrics are shown
	deciding := runs.DecidingMetrics(string(jobFile))
	out := cli.Printer{To: w}
	if res.ModelChoice != nil && !saidData {
		cli.PrintChoice(&out, res.ModelChoice)
		out.Printf("\n")
	}
	if layout.IsTerminal(w) && o != cli.Wide {
		out.Err = follow.PrintAbridged(w, res.History, res.Best, res.Dir, deciding...)
	} else {
		out.Err = follow.PrintHistory(w, res.History, deciding...)
	}
	out.Printf("\n")
	trainLoss := res.TrainLoss
	if n := len(res.History); n > 0 {
		trainLoss = res.History[n-1].TrainLoss // as in the table above
	}
	var rows [][]string
	if !saidData {
		rows = [][]string{{"data", res.DataJSON.String()}}
	}
	if res.ModelChoice != nil {
		rows = append(rows, []string{"network", res.ModelChoice.Winner()})
	}
	if res.Images != nil {
		rows = append(rows, []string{"images", res.Images.String()})
	}
	var took [][]string
	if !res.Stored { // otherwise the command has only read the result
		took = f.timeRow()
	}
	rows = slices.Concat(rows, follow.PooledRows(res.CrossValidation, res.PooledRates, res.Classes, deciding), metricRows(res, deciding), [][]string{
		{"train loss", text.Loss(trainLoss)},
		{"images/s", text.Rate(res.ImagesPerSecond)},
	}, took, [][]string{
		{"digest", res.Digest},
		{"model", layout.Whole(res.ModelFile)},
	})
	rows = slices.Concat(rows, follow.FoldFileRows(res.CrossValidation), reportRow(res.ReportFile))
	if b := res.Best; b != nil && b.Epoch != res.Epochs {
		rows = append(rows, []string{"best", printable.Text(b.File) + ": " + b.Describe(deciding)})
	}
	if res.Decision != "" {
		rows = append(rows, []string{"answers", printable.Text(res.Decision) + "; the figures above are without this threshold"})
	}
	if res.Reason != "" {
		rows = append(rows, []string{"finished", res.Reason})
	}
	if kept := runs.KeptOut(res.Unfamiliar, res.DataJSON); kept != "" {
		rows = append(rows, []string{"kept out", kept})
	}
	out.Pairs(append(rows, res.Comparison.Rows(res.TestExamples)...))
	out.Printf("%s", f.remarks(c, res))
	f.printNextSteps(c.Context(), &out, res)
	return out.Err
}

// remarks returns a result's advice and cautions. If the warnings about the inputs stand above the result already, it
// repeats only the grave ones, and refers to the others.
func (f *trainFlags) remarks(c *cobra.Command, res *train.Result) string {
	isNew := func(caution cautions.Caution) bool {
		return !cli.OneStream(c) || !caution.IsWarning() || caution.IsGrave() || !f.monitor.notes.Told(caution.Kind)
	}
	unsaid := lists.Where(res.Cautions, isNew)
	remarks := cautions.Remarks(res.Advice, unsaid)
	if n := len(res.Cautions) - len(unsaid); n > 0 {
		remarks += "\nSee also the warning" + text.If(n > 1, "s") + " printed before the training.\n"
	}
	return remarks
}

func metricRows(res *train.Result, deciding []string) (rows [][]string) {
	v, test := res.Validation(), res.Test()
	metrics := apitext.Shown(deciding, v, test)
	if v != nil {
		rows = follow.Evaluation{Split: "validation", Scores: v, Targets: res.ValidationTargets, Outputs: res.Classes, Rates: res.ValidationRates}.Rows(metrics, "")
	}
	if test != nil {
		e := follow.Evaluation{Split: "test", Scores: test, Targets: res.TestTargets, Outputs: res.Classes, Rates: res.TestRates}
		rows = append(rows, e.Rows(metrics, follow.OfLastState(res.Epochs, res.Best, v != nil))...)
	}
	return rows
}

// printNextSteps names the few steps that matter most for a finished run: how to get a better model
// or a surer result, and how to try it. Only a run that needs neither is told how to deploy its model.
// A trial, or a run that has failed to learn, is told first how to train, and never how to calibrate or deploy.
func (f *trainFlags) printNextSteps(ctx context.Context, out *cli.Printer, res *train.Result) {
	dir, next := res.Dir, cli.WhatNext(out)
	path := filepath.Join(dir, rundir.JobFile)
	record, errFile := prepare.ReadJobFile(path, nil)
	canonical, _ := runs.Open(dir).Recipe() // the result of a run that had finished before has it indented
	r, errRecipe := job.ParseRecipe(canonical)
	isTrial := slices.ContainsFunc(res.Cautions, func(c cautions.Caution) bool { return c.Kind == "cut_short" })
	failed := isTrial || cautions.FailedToLearn(res.Advice, res.Cautions)
	var learn, compare, auto, longer, better, folds advice.Step
	switch {
	case errFile != nil || errRecipe != nil:
	case isTrial: // its scores say little about the whole job
		if a := newAdviser(ctx, dir, record, &f.job, f.prepared); a.typed != nil {
			learn = advice.Step{What: "train the whole job", Args: a.first([]advice.Change{{Without: []string{"max_steps"}}}).Args}
		}
	default:
		record.Data.Dir = nearby(record.Data.Dir)
		compare = compareStep(res, record)
		a, scores := newAdviser(ctx, dir, record, &f.job, f.prepared), decidingScores(res)
		if a.typed != nil && failed {
			learn = a.first(advice.DefaultRate(*a.typed))
		}
		if res.ModelChoice == nil && !a.choseItsNetwork() {
			auto = a.first(advice.Auto(record, r.Data, scores))
		}
		if a.typed != nil {
			longer = a.first(advice.MoreEffort(*a.typed, scores))
		}
		better = a.first(advice.Better(record, r.Data, scores, platform.Operand(dir)))
		if advice.LacksImages(record, r.Data, scores) {
			better = advice.MoreImages(res.Kind(), platform.Operand(dir))
		}
		if res.Advice == "" && !prepare.StartsFromTrained(record) { // no fold could hold those images out
			folds = advice.Folds(record, r.Data, path, data.IsImported)
		}
	}
	for _, step := range []advice.Step{learn, compare, auto, longer, better, folds} {
		if step.Args != nil {
			next.Add(step.What, step.Args...)
		}
	}
	if mistakes := advice.Mistakes(res.Kind(), platform.Operand(dir)); (res.TestExamples > 0 || res.CrossValidation != nil) && !slices.Equal(mistakes.Args, better.Args) {
		next.Add(mistakes.What, mistakes.Args...)
	}
	if pooled := res.CrossValidation; pooled != nil && pooled.Suspects > 0 {
		next.Add("review the labels that may be wrong", "job", "web", platform.Operand(dir))
	}
	predict := advice.Predict(res.Kind(), platform.Operand(dir))
	next.Add(predict.What, predict.Args...)
	canCalibrate := errRecipe == nil && scoring.HoldsOutEnoughToCalibrate(r.Data)
	lostThreshold := slices.ContainsFunc(res.Cautions, func(c cautions.Caution) bool { return c.Kind == cautions.LostThreshold })
	switch {
	case lostThreshold: // its caution has the calibration that must come first
	case failed || auto.Args != nil || longer.Args != nil || better.Args != nil:
	case canCalibrate && !res.Kind().Has(target.Probabilities): // beside the folds, which calibrate only classifiers
		next.Add("mark out-of-distribution images", "model", "calibrate", platform.Operand(dir))
	case folds.Args != nil:
	case res.Decision != "", res.CrossValidation != nil && res.CrossValidation.Temperature != 0:
		next.Export(dir, dir, r.Data.Channels)
	case canCalibrate:
		next.Add("calibrate the probabilities, and mark out-of-distribution images", "model", "calibrate", platform.Operand(dir))
	default:
		next.Export(dir, dir, r.Data.Channels)
	}
}

func decidingScores(res *train.Result) *api.Scores {
	return cmp.Or(res.CrossValidation.Scores(), res.Validation(), res.Test())
}

// compareStep offers to compare a run with the run whose weights it started from. That needs test
// images which have trained neither.
func compareStep(res *train.Result, f job.File) advice.Step {
	old, hasUnseen := f.Weights.From, res.TestExamples > 0 && !slices.ContainsFunc(res.Cautions, cautions.Caution.IsLeak)
	if !hasUnseen || old == "" || !runs.Resumable(old) || f.Data.Dir == "" {
		return advice.Step{}
	}
	return advice.Step{
		What: "see what it has gained and lost against the earlier run",
		Args: []string{"model", "compare", platform.Operand(nearby(old)), platform.Operand(res.Dir), "--data", f.Data.Dir},
	}
}

// nearby returns a folder's path from the working directory, if it lies below that. It begins with
// a dot, or --data could take it for the name of a built-in set.
func nearby(dir string) string {
	here, _ := os.Getwd() // without it, Rel fails
	short, err := filepath.Rel(here, dir)
	if err != nil || !filepath.IsAbs(dir) || !filepath.IsLocal(short) || short == "." {
		return dir
	}
	return "." + string(filepath.Separator) + short
}

// timeRow has the time of the whole command, including the preparation of the data and the report.
func (f *trainFlags) timeRow() [][]string {
	return [][]string{{"total time", text.Roughly(time.Since(f.began))}}
}

// reportRow names the report, if there is one.
func reportRow(path string) [][]string {
	if path == "" {
		return nil
	}
	return [][]string{{"report", layout.Whole(path)}}
}

func (f *trainFlags) printSweep(c *cobra.Command, res *train.SweepResult) error {
	w, o, report := c.OutOrStdout(), f.output, runs.ReportIn(res.Dir)
	if res.ModelFile == "" {
		return follow.PrintSweep(w, o, res.Record, res.Rates, res.Cautions)
	}
	files := [][]string{{"model", layout.Whole(res.ModelFile)}, {"job file", layout.Whole(res.JobFile)}}
	return follow.PrintSweep(w, o, res.Record, res.Rates, res.Cautions, slices.Concat(files, reportRow(report), f.timeRow())...)
}

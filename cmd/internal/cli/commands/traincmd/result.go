package traincmd

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/nextsteps"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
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

// printNextSteps suggests what to do with a finished run.
func (f *trainFlags) printNextSteps(ctx context.Context, out *cli.Printer, res *train.Result) {
	t := nextsteps.Training{
		Name: res.Dir, Flags: &f.job, Prepared: f.prepared, Data: res.DataJSON, ChoseNetwork: res.ModelChoice != nil,
		Scores: cmp.Or(res.Validation(), res.Test()), CrossValidation: res.CrossValidation,
		Advice: res.Advice, Cautions: res.Cautions, HasThreshold: res.Decision != "",
	}
	t.Print(ctx, out)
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

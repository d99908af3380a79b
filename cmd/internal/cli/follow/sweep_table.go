package follow

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"slices"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

// PlanText says what a sweep does. split names the examples that rank its trials.
func PlanText(plan *api.SweepPlan, trials int, split string) string {
	line := fmt.Sprintf("%d trials by %s %s", trials, split, apitext.Words(plan.GetMetric()))
	for _, r := range plan.GetRungs() {
		line += fmt.Sprintf(", the best %d after epoch %d", r.GetKeep(), r.GetEpochs())
	}
	return line
}

// TrialTable is a table with a column for each varied key. Long values are listed below it.
type TrialTable struct {
	rows [][]string
	long []string
}

// NewTrialTable returns a table with these columns after those of the keys.
func NewTrialTable(keys []string, columns ...string) *TrialTable {
	t := &TrialTable{}
	t.Add("TRIAL", keys, columns...)
	return t
}

// Add adds a trial's row.
func (t *TrialTable) Add(trial any, values []string, cells ...string) {
	row := []string{fmt.Sprint(trial)}
	for _, v := range values {
		if v = printable.Text(v); len(v) > 40 {
			if !slices.Contains(t.long, v) {
				t.long = append(t.long, v)
			}
			v = fmt.Sprintf("(%d)", slices.Index(t.long, v)+1)
		}
		row = append(row, v)
	}
	t.rows = append(t.rows, append(row, cells...))
}

// Print prints the table, and below it pairs of a label and a text.
func (t *TrialTable) Print(w io.Writer, below ...[]string) error {
	out := cli.Printer{To: w}
	out.Table(layout.Table{Optional: []string{"DIGEST"}, Second: "EPOCHS"}, t.rows)
	out.Printf("\n")
	var rows [][]string
	for i, v := range t.long {
		rows = append(rows, []string{fmt.Sprintf("(%d)", i+1), v})
	}
	out.Pairs(append(rows, below...))
	return out.Err
}

// figureColumns returns the headings of a sweep's figures, and a function for a trial's cells.
func figureColumns(r *api.SweepRecord) (headings []string, cells func(*api.Trial) []string) {
	validates := r.Split() != api.SplitOf(nil)
	ranking := func(t *api.Trial) *api.Scores {
		if !validates {
			return t.Test()
		} else if t.Epochs == 0 {
			return nil
		}
		return t.Validation
	}
	all := lists.Map(r.GetTrials(), ranking)
	metrics := append(apitext.Shown([]string{r.GetPlan().GetMetric()}, all...), job.MetricLoss)
	headings = lists.Map(metrics, func(metric string) string { return text.If(validates, "VAL ") + apitext.Heading(metric) })
	tested := metrics[max(0, slices.Index(metrics[:len(metrics)-1], r.GetPlan().GetMetric()))]
	if validates {
		headings = append(headings, "TEST "+apitext.Heading(tested))
	}
	return headings, func(t *api.Trial) []string {
		row := lists.Map(metrics, func(metric string) string { return apitext.Metric(ranking(t), metric) })
		return append(row, apitext.Metric(t.Test(), tested))[:len(headings)]
	}
}

// PrintSweep prints a sweep's table, its winner with its rates, and its cautions. The text below the table ends with more.
func PrintSweep(w io.Writer, o cli.Output, r *api.SweepRecord, rates cautions.SplitRates, found []cautions.Caution, more ...[]string) error {
	if o == cli.JSON {
		return cli.WriteJSON(w, runs.SweepOf(r, rates, found))
	}
	headings, figures := figureColumns(r)
	all := NewTrialTable(r.GetPlan().GetKeys(), slices.Concat([]string{"EPOCHS"}, headings, []string{"DIGEST", "OUTCOME"})...)
	var failures [][]string
	summary := [][]string{{"sweep", printable.Text(r.GetSweep()) + ", " + apitext.SweepPhase(r)}}
	for i, t := range r.GetTrials() {
		outcome, sum := apitext.Outcome(t), hex.EncodeToString(t.GetDigest())
		if i+1 == int(r.GetWinner()) {
			outcome = "winner"
			summary = append(summary, []string{"winner", fmt.Sprintf("trial %d by %s %s, job %s", i+1, r.Split(), apitext.Words(r.GetPlan().GetMetric()), printable.Text(t.GetJob()))})
			summary = slices.Concat(summary, RateRows(rates.ValidationRates), RateRows(rates.TestRates), [][]string{{"digest", sum}})
		}
		if t.GetReason() != "" {
			failures = append(failures, []string{fmt.Sprint("trial ", i+1), printable.Text(t.GetReason())})
		}
		all.Add(i+1, t.GetValues(), slices.Concat([]string{fmt.Sprint(t.GetEpochs())}, figures(t), []string{text.Short(sum), outcome})...)
	}
	out := cli.Printer{To: w, Err: all.Print(w, slices.Concat(failures, summary, more)...)}
	out.Printf("%s", cautions.Remarks("", found))
	return out.Err
}

// SweepLine announces a sweep.
func SweepLine(r *api.SweepRecord) string {
	return fmt.Sprintf("sweep %s: %s", r.GetSweep(), PlanText(r.GetPlan(), len(r.GetTrials()), r.Split()))
}

// trialLine reports the newest result of a sweep's trial.
func trialLine(r *api.SweepRecord, number int, t *api.Trial) string {
	by, split := t.Deciding(), text.If(t.GetValidation() != nil, "validation ")
	figures := fmt.Sprintf("epoch %d  %s%s  loss %s", t.GetEpochs(), split, apitext.Listed(apitext.Figures(by, r.GetPlan().GetMetric()), "  "), text.Loss(by.Loss))
	return fmt.Sprintf("trial %d/%d  %s", number, len(r.GetTrials()), cmp.Or(printable.Text(t.GetReason()), figures))
}

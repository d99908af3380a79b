package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/layout"
	"convoy/internal/text"
)

// sweepJSON is a sweep with its table. When it has ended, nothing in it depends on speed.
type sweepJSON struct {
	Sweep  string      `json:"sweep"`
	Name   string      `json:"name"`
	Phase  string      `json:"phase"`
	Metric string      `json:"metric"`
	Keys   []string    `json:"keys"`
	Rungs  []*api.Rung `json:"rungs"`
	Winner *trialJSON  `json:"winner"`
	Trials []trialJSON `json:"trials,omitempty"`
}

type trialJSON struct {
	Trial        int            `json:"trial"`
	Job          string         `json:"job"`
	Settings     map[string]any `json:"settings"`
	Outcome      string         `json:"outcome"`
	Epochs       uint32         `json:"epochs"`
	TestAccuracy *float64       `json:"test_accuracy"` // 0 to 1; null with 0 epochs
	TestLoss     *float64       `json:"test_loss"`
	Digest       string         `json:"digest"`
	Reason       string         `json:"reason,omitempty"`
}

func sweepOf(r *api.SweepRecord) sweepJSON {
	plan := r.GetPlan()
	s := sweepJSON{
		Sweep: r.GetSweep(), Name: plan.GetName(), Phase: text.SweepPhase(r),
		Metric: plan.GetMetric(), Keys: plan.GetKeys(), Rungs: plan.GetRungs(),
	}
	for i, t := range r.GetTrials() {
		trial := trialOf(i+1, s.Keys, t)
		if s.Trials = append(s.Trials, trial); trial.Trial == int(r.GetWinner()) {
			s.Winner = &trial
		}
	}
	return s
}

func trialOf(number int, keys []string, t *api.Trial) trialJSON {
	j := trialJSON{
		Trial: number, Job: t.GetJob(), Settings: settingsJSON(keys, t.GetValues()), Outcome: text.Outcome(t),
		Epochs: t.GetEpochs(), Digest: hex.EncodeToString(t.GetDigest()), Reason: t.GetReason(),
	}
	if j.Epochs > 0 {
		j.TestAccuracy, j.TestLoss = &t.TestAccuracy, &t.TestLoss
	}
	return j
}

func settingsJSON(keys, values []string) map[string]any {
	all := map[string]any{}
	for i, v := range values {
		all[keys[i]] = settingJSON(v)
	}
	return all
}

// settingJSON keeps a value that is JSON too, such as a number. Others become strings.
func settingJSON(value string) any {
	switch {
	case value == "":
		return nil
	case json.Valid([]byte(value)):
		return json.RawMessage(value)
	}
	return value
}

// sweepEnding returns an error if a sweep has ended without a winner.
func sweepEnding(r *api.SweepRecord) error {
	switch {
	case r.GetCancelled():
		return cli.Cancelledf("sweep %s was cancelled", r.GetSweep())
	case r.GetWinner() == 0:
		return fmt.Errorf("sweep %s has no winner, because no trial ran to its end: see the reasons with its table", r.GetSweep())
	}
	return nil
}

// planText says what a sweep does.
func planText(plan *api.SweepPlan, trials int) string {
	line := fmt.Sprintf("%d trials by test %s", trials, plan.GetMetric())
	for _, r := range plan.GetRungs() {
		line += fmt.Sprintf(", the best %d after epoch %d", r.GetKeep(), r.GetEpochs())
	}
	return line
}

// trialTable is a table with a column for each varied key. Long values stand below it.
type trialTable struct {
	rows [][]string
	long []string
}

func newTrialTable(keys []string, columns ...string) *trialTable {
	t := &trialTable{}
	t.add("TRIAL", keys, columns...)
	return t
}

func (t *trialTable) add(trial any, values []string, cells ...string) {
	row := []string{fmt.Sprint(trial)}
	for _, v := range values {
		if v = data.Printable(v); len(v) > 40 {
			if !slices.Contains(t.long, v) {
				t.long = append(t.long, v)
			}
			v = fmt.Sprintf("(%d)", slices.Index(t.long, v)+1)
		}
		row = append(row, v)
	}
	t.rows = append(t.rows, append(row, cells...))
}

// print prints the table, and below it pairs of a label and a text.
func (t *trialTable) print(w io.Writer, below ...[]string) error {
	if err := (&layout.Table{Optional: []string{"DIGEST"}, Second: "EPOCHS"}).Print(w, t.rows); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(w); err != nil {
		return err
	}
	var rows [][]string
	for i, v := range t.long {
		rows = append(rows, []string{fmt.Sprintf("(%d)", i+1), v})
	}
	return layout.Pairs(w, append(rows, below...))
}

// trialFigures returns a trial's test accuracy and loss, or empty texts.
func trialFigures(t *api.Trial) (accuracy, loss string) {
	if t.GetEpochs() == 0 {
		return "", ""
	}
	return text.Percent(t.GetTestAccuracy()), text.Loss(t.GetTestLoss())
}

// printSweep prints a sweep's table and winner. The text ends with more.
func printSweep(w io.Writer, o output, r *api.SweepRecord, more ...[]string) error {
	if o == jsonOutput {
		return writeJSON(w, sweepOf(r))
	}
	all := newTrialTable(r.GetPlan().GetKeys(), "EPOCHS", "ACCURACY", "LOSS", "DIGEST", "OUTCOME")
	var failures [][]string
	summary := [][]string{{"sweep", r.GetSweep() + ", " + text.SweepPhase(r)}}
	for i, t := range r.GetTrials() {
		outcome, sum := text.Outcome(t), hex.EncodeToString(t.GetDigest())
		if i+1 == int(r.GetWinner()) {
			outcome = "winner"
			summary = append(summary, []string{"winner", fmt.Sprintf("trial %d by test %s, job %s", i+1, r.GetPlan().GetMetric(), t.GetJob())}, []string{"digest", sum})
		}
		if t.GetReason() != "" {
			failures = append(failures, []string{fmt.Sprint("trial ", i+1), data.Printable(t.GetReason())})
		}
		accuracy, loss := trialFigures(t)
		all.add(i+1, t.GetValues(), fmt.Sprint(t.GetEpochs()), accuracy, loss, text.Short(sum), outcome)
	}
	return all.print(w, slices.Concat(failures, summary, more)...)
}

// followSweep prints a line for each new result until a sweep ends, and returns its last record.
func followSweep(ctx context.Context, cl *client.Client, last *api.SweepRecord, w io.Writer) (*api.SweepRecord, error) {
	err := cl.WatchSweep(ctx, last.GetSweep(), func(r *api.SweepRecord) error {
		var lines []byte
		for i, t := range r.GetTrials() {
			if was := last.GetTrials()[i]; t.GetEpochs() > was.GetEpochs() || t.GetReason() != was.GetReason() {
				accuracy, loss := trialFigures(t)
				figures := fmt.Sprintf("epoch %d  accuracy %s  loss %s", t.GetEpochs(), accuracy, loss)
				lines = fmt.Appendf(lines, "trial %d/%d  %s\n", i+1, len(r.GetTrials()), cmp.Or(data.Printable(t.GetReason()), figures))
			}
		}
		last = r
		_, err := w.Write(lines)
		return err
	})
	return last, err
}

func announceSweep(w io.Writer, r *api.SweepRecord) error {
	_, err := fmt.Fprintf(w, "sweep %s: %s\n", r.GetSweep(), planText(r.GetPlan(), len(r.GetTrials())))
	return err
}

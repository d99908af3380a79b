package follow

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
	"convoy/internal/cli"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// SweepJSON is a sweep with its table. When it has ended, nothing in it depends on speed.
type SweepJSON struct {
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

func SweepOf(r *api.SweepRecord) SweepJSON {
	plan := r.GetPlan()
	s := SweepJSON{
		Sweep: r.GetSweep(), Name: plan.GetName(), Phase: text.SweepPhase(r),
		Metric: plan.GetMetric(), Keys: plan.GetKeys(), Rungs: plan.GetRungs(),
	}
	for i, t := range r.GetTrials() {
		trial := TrialOf(i+1, s.Keys, t)
		if s.Trials = append(s.Trials, trial); trial.Trial == int(r.GetWinner()) {
			s.Winner = &trial
		}
	}
	return s
}

func TrialOf(number int, keys []string, t *api.Trial) trialJSON {
	j := trialJSON{
		Trial: number, Job: t.GetJob(), Settings: SettingsJSON(keys, t.GetValues()), Outcome: text.Outcome(t),
		Epochs: t.GetEpochs(), Digest: hex.EncodeToString(t.GetDigest()), Reason: t.GetReason(),
	}
	if j.Epochs > 0 {
		j.TestAccuracy, j.TestLoss = &t.TestAccuracy, &t.TestLoss
	}
	return j
}

func SettingsJSON(keys, values []string) map[string]any {
	all := map[string]any{}
	for i, v := range values {
		all[keys[i]] = SettingJSON(v)
	}
	return all
}

// SettingJSON keeps a value that is JSON too, such as a number. Others become strings.
func SettingJSON(value string) any {
	switch {
	case value == "":
		return nil
	case json.Valid([]byte(value)):
		return json.RawMessage(value)
	}
	return value
}

// SweepEnding returns an error if a sweep has ended without a winner.
func SweepEnding(r *api.SweepRecord) error {
	switch {
	case r.GetCancelled():
		return failure.Cancelledf("sweep %s was cancelled", r.GetSweep())
	case r.GetWinner() == 0:
		return fmt.Errorf("sweep %s has no winner, because no trial ran to its end: see the reasons with its table", r.GetSweep())
	}
	return nil
}

// PlanText says what a sweep does.
func PlanText(plan *api.SweepPlan, trials int) string {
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

func NewTrialTable(keys []string, columns ...string) *trialTable {
	t := &trialTable{}
	t.Add("TRIAL", keys, columns...)
	return t
}

func (t *trialTable) Add(trial any, values []string, cells ...string) {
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
func (t *trialTable) Print(w io.Writer, below ...[]string) error {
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

// TrialFigures returns a trial's test accuracy and loss, or empty texts.
func TrialFigures(t *api.Trial) (accuracy, loss string) {
	if t.GetEpochs() == 0 {
		return "", ""
	}
	return text.Percent(t.GetTestAccuracy()), text.Loss(t.GetTestLoss())
}

// PrintSweep prints a sweep's table and winner. The text ends with more.
func PrintSweep(w io.Writer, o cli.Output, r *api.SweepRecord, more ...[]string) error {
	if o == cli.JsonOutput {
		return cli.WriteJSON(w, SweepOf(r))
	}
	all := NewTrialTable(r.GetPlan().GetKeys(), "EPOCHS", "ACCURACY", "LOSS", "DIGEST", "OUTCOME")
	var failures [][]string
	summary := [][]string{{"sweep", r.GetSweep() + ", " + text.SweepPhase(r)}}
	for i, t := range r.GetTrials() {
		outcome, sum := text.Outcome(t), hex.EncodeToString(t.GetDigest())
		if i+1 == int(r.GetWinner()) {
			outcome = "winner"
			summary = append(summary, []string{"winner", fmt.Sprintf("trial %d by test %s, job %s", i+1, r.GetPlan().GetMetric(), t.GetJob())}, []string{"digest", sum})
		}
		if t.GetReason() != "" {
			failures = append(failures, []string{fmt.Sprint("trial ", i+1), printable.Text(t.GetReason())})
		}
		accuracy, loss := TrialFigures(t)
		all.Add(i+1, t.GetValues(), fmt.Sprint(t.GetEpochs()), accuracy, loss, text.Short(sum), outcome)
	}
	return all.Print(w, slices.Concat(failures, summary, more)...)
}

// FollowSweep prints a line for each new result until a sweep ends, and returns its last record.
func FollowSweep(ctx context.Context, cl *client.Client, last *api.SweepRecord, w io.Writer) (*api.SweepRecord, error) {
	err := cl.WatchSweep(ctx, last.GetSweep(), func(r *api.SweepRecord) error {
		var lines []byte
		for i, t := range r.GetTrials() {
			if was := last.GetTrials()[i]; t.GetEpochs() > was.GetEpochs() || t.GetReason() != was.GetReason() {
				accuracy, loss := TrialFigures(t)
				figures := fmt.Sprintf("epoch %d  accuracy %s  loss %s", t.GetEpochs(), accuracy, loss)
				lines = fmt.Appendf(lines, "trial %d/%d  %s\n", i+1, len(r.GetTrials()), cmp.Or(printable.Text(t.GetReason()), figures))
			}
		}
		last = r
		_, err := w.Write(lines)
		return err
	})
	return last, err
}

func AnnounceSweep(w io.Writer, r *api.SweepRecord) error {
	_, err := fmt.Fprintf(w, "sweep %s: %s\n", r.GetSweep(), PlanText(r.GetPlan(), len(r.GetTrials())))
	return err
}

package runs

import (
	"encoding/hex"
	"encoding/json"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
)

// SweepJSON is a sweep with its table. When it has ended, nothing in it depends on speed.
type SweepJSON struct {
	Sweep    string             `json:"sweep"`
	Name     string             `json:"name"`
	Phase    string             `json:"phase"`
	Metric   string             `json:"metric"`
	Keys     []string           `json:"keys"`
	Rungs    []*api.Rung        `json:"rungs"`
	Winner   *TrialJSON         `json:"winner"`
	Cautions []cautions.Caution `json:"cautions"`
	Trials   []TrialJSON        `json:"trials,omitempty"`
}

// TrialJSON is a row of a sweep's table.
type TrialJSON struct {
	Trial               int            `json:"trial"`
	Job                 string         `json:"job"`
	Settings            map[string]any `json:"settings"`
	Outcome             string         `json:"outcome"`
	Epochs              uint32         `json:"epochs"`
	cautions.SplitRates                // only in a sweep's Winner
	ValidationJSON
	TestAccuracy *float64        `json:"test_accuracy"` // 0 to 1; null unless the trial was tested
	TestLoss     *float64        `json:"test_loss"`
	TestMetrics  scoring.Metrics `json:"test_metrics,omitempty"`
	TestErrorsJSON
	Digest string `json:"digest"`
	Reason string `json:"reason,omitempty"`
}

// SweepOf converts a sweep's record. The rates are its winner's, and the cautions those of cautions.OfSweep.
func SweepOf(r *api.SweepRecord, rates cautions.SplitRates, cautions []cautions.Caution) SweepJSON {
	plan := r.GetPlan()
	s := SweepJSON{
		Sweep: r.GetSweep(), Name: plan.GetName(), Phase: apitext.SweepPhase(r),
		Metric: plan.GetMetric(), Keys: plan.GetKeys(), Rungs: plan.GetRungs(), Cautions: cautions,
	}
	for i, t := range r.GetTrials() {
		trial := TrialOf(i+1, s.Keys, t)
		s.Trials = append(s.Trials, trial)
		if trial.Trial == int(r.GetWinner()) {
			trial.SplitRates = rates
			s.Winner = &trial
		}
	}
	return s
}

// TrialOf converts a trial. number counts from 1.
func TrialOf(number int, keys []string, t *api.Trial) TrialJSON {
	j := TrialJSON{
		Trial: number, Job: t.GetJob(), Settings: SettingsJSON(keys, t.GetValues()), Outcome: apitext.Outcome(t),
		Epochs: t.GetEpochs(), Digest: hex.EncodeToString(t.GetDigest()), Reason: t.GetReason(),
	}
	if j.Epochs > 0 {
		j.ValidationJSON = validationOf(t.Validation, false, nil)
	}
	j.TestLoss, j.TestAccuracy, _ = fieldsOf(t.Test(), false)
	j.TestMetrics, j.TestErrorsJSON = scoring.MetricsOf(t.Test()), testErrorsOf(t.Test(), nil)
	return j
}

// SettingsJSON pairs a sweep's keys with a trial's values.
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

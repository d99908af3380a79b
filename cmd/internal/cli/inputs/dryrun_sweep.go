package inputs

import (
	"io"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/text"
)

// PlannedSweepJSON is what `--dry-run -o json` prints for a sweep.
type PlannedSweepJSON struct {
	Name   string             `json:"name"`
	Metric string             `json:"metric"`
	Keys   []string           `json:"keys"`
	Rungs  []*api.Rung        `json:"rungs"`
	Trials []plannedTrialJSON `json:"trials"`
}

type plannedTrialJSON struct {
	Trial    int            `json:"trial"`
	Settings map[string]any `json:"settings"`
	DryRunJSON
}

// PrintSweepDryRun prints the trials of a prepared sweep, and the origins of their settings.
func PrintSweepDryRun(w io.Writer, o cli.Output, s prepare.Sweep) error {
	var trials []plannedTrialJSON
	plan, rows := client.PlanOf(s.Sweep), follow.NewTrialTable(s.Keys, "RECIPE")
	for i, j := range s.Jobs {
		values, hash := s.Trials[i].Values, j.Recipe.Hash().String()
		trials = append(trials, plannedTrialJSON{i + 1, runs.SettingsJSON(s.Keys, values), dryRunOf(j)})
		rows.Add(i+1, values, text.Short(hash))
	}
	if o == cli.JSON {
		return cli.WriteJSON(w, PlannedSweepJSON{plan.Name, plan.Metric, plan.Keys, plan.Rungs, trials})
	}
	out := cli.Printer{To: w, Err: rows.Print(w)}
	out.Printf("%s\n", follow.PlanText(plan, len(trials), api.SplitOfAll(trials, func(t plannedTrialJSON) bool { return t.ValidationExamples > 0 })))
	if out.Err != nil {
		return out.Err
	}
	return printOrigins(w, s.Jobs...)
}

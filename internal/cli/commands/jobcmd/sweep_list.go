package jobcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

func jobSweepListCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var limit int
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the sweeps",
		Long:    "Lists the sweeps of the cluster, the newest first.",
		Example: "  coordinator job sweep list --limit 5",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if limit < 0 {
				return failure.Usagef("--limit %d: want a number of sweeps, or 0 for all", limit)
			}
			return r.With(func(cl *client.Client) error {
				var sweeps []*api.SweepSummary
				for s, err := range cl.Sweeps(c.Context()) {
					if err != nil {
						return err
					}
					if sweeps = append(sweeps, s); len(sweeps) == limit {
						break
					}
				}
				if o == cli.JsonOutput {
					return cli.WriteJSON(c.OutOrStdout(), sweepSummaries(sweeps))
				}
				return printSweeps(c.OutOrStdout(), sweeps)
			})
		},
	}
	c.Flags().IntVar(&limit, "limit", 0, "show only so many (default all)")
	o.Flag(c)
	return c
}

type SweepSummaryJSON struct {
	follow.SweepJSON
	Owner       string `json:"owner"`
	TrialsTotal uint32 `json:"trial_count"`
	TrialsEnded uint32 `json:"ended_trial_count"`
	Submitted   string `json:"submitted"`
}

func sweepSummaries(sweeps []*api.SweepSummary) []SweepSummaryJSON {
	all := make([]SweepSummaryJSON, len(sweeps))
	for i, s := range sweeps {
		r := s.GetRecord()
		all[i] = SweepSummaryJSON{follow.SweepOf(r), r.GetOwner(), s.GetTrials(), s.GetEndedTrials(), text.Instant(r.GetSubmittedUnixNanos())}
		if s.GetWinner() != nil {
			winner := follow.TrialOf(int(r.GetWinner()), all[i].Keys, s.GetWinner())
			all[i].Winner = &winner
		}
	}
	return all
}

func printSweeps(w io.Writer, sweeps []*api.SweepSummary) error {
	if len(sweeps) == 0 {
		_, err := fmt.Fprintln(w, "no sweeps yet: submit one with `coordinator job sweep FILE`")
		return err
	}
	rows := [][]string{{"SWEEP", "OWNER", "PHASE", "ENDED", "WINNER", "ACCURACY", "LOSS", "SUBMITTED"}}
	for _, s := range sweeps {
		r := s.GetRecord()
		accuracy, loss := follow.TrialFigures(s.GetWinner())
		rows = append(rows, []string{
			r.GetSweep(), printable.Text(r.GetOwner()), text.SweepPhase(r), text.Of(s.GetEndedTrials(), s.GetTrials()),
			s.GetWinner().GetJob(), accuracy, loss, cli.TimeCell(w, r.GetSubmittedUnixNanos()),
		})
	}
	return (&layout.Table{Optional: []string{"SUBMITTED", "LOSS", "WINNER", "OWNER"}}).Print(w, rows)
}

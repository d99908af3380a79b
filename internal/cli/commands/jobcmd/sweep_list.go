package jobcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

func jobSweepListCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var limit int
	c := &cobra.Command{
		Use:     "list [SWEEP|RUN...]",
		Short:   "List the sweeps",
		Long:    "Lists the sweeps of the cluster, or those in and below folders, the newest first.",
		Example: "  coordinator job sweep list --limit 5\n  coordinator job sweep list runs",
		RunE: func(c *cobra.Command, names []string) error {
			if limit < 0 {
				return failure.Usagef("--limit %d: want a number of sweeps, or 0 for all", limit)
			}
			sweeps, err := findSweeps(c, r, names, limit)
			switch {
			case err != nil:
			case o == cli.JSON:
				err = cli.WriteJSON(c.OutOrStdout(), sweepSummaries(sweeps))
			case len(sweeps) > 0:
				err = printSweeps(c.OutOrStdout(), sweeps)
			case len(names) > 0:
				_, err = fmt.Fprintln(c.OutOrStdout(), "no sweeps there: `coordinator train --sweep FILE` makes one")
			default:
				_, err = fmt.Fprintln(c.OutOrStdout(), "no sweeps yet: submit one with `coordinator job sweep FILE`")
			}
			return err
		},
	}
	c.Flags().IntVar(&limit, "limit", 0, "show only the newest `n` (default all)")
	o.Flag(c)
	return c
}

// findSweeps returns the newest of the sweeps that names mean or, without names, of the cluster's.
func findSweeps(c *cobra.Command, r *remote.Flags, names []string, limit int) (sweeps []*api.SweepSummary, err error) {
	if len(names) == 0 {
		err = r.With(func(cl *client.Client) error {
			for s, err := range cl.Sweeps(c.Context()) {
				if sweeps = append(sweeps, s); err != nil || len(sweeps) == limit {
					return err
				}
			}
			return nil
		})
		return sweeps, orRunsHere(err, "job", "sweep", "list", "runs")
	}
	err = r.WithFinder(c, func(f *runs.Finder) (err error) {
		sweeps, err = f.Sweeps(c.Context(), names...)
		return err
	})
	return sweeps[:min(len(sweeps), cmp.Or(limit, len(sweeps)))], err
}

// SweepSummaryJSON is a sweep as `job sweep list -o json` prints it.
type SweepSummaryJSON struct {
	runs.SweepJSON
	Owner       string `json:"owner"`
	TrialsTotal uint32 `json:"trial_count"`
	TrialsEnded uint32 `json:"ended_trial_count"`
	Submitted   string `json:"submitted"`
}

func sweepSummaries(sweeps []*api.SweepSummary) []SweepSummaryJSON {
	all := make([]SweepSummaryJSON, len(sweeps))
	for i, s := range sweeps {
		r := s.GetRecord()
		all[i] = SweepSummaryJSON{runs.SweepOf(r), r.GetOwner(), s.GetTrials(), s.GetEndedTrials(), text.Instant(r.GetSubmittedUnixNanos())}
		if s.GetWinner() != nil {
			winner := runs.TrialOf(int(r.GetWinner()), all[i].Keys, s.GetWinner())
			all[i].Winner = &winner
		}
	}
	return all
}

func printSweeps(w io.Writer, sweeps []*api.SweepSummary) error {
	rows := [][]string{{"SWEEP", "OWNER", "PHASE", "ENDED", "WINNER", "ACCURACY", "LOSS", "SUBMITTED"}}
	for _, s := range sweeps {
		r := s.GetRecord()
		accuracy, loss := follow.TrialFigures(s.GetWinner())
		rows = append(rows, []string{
			printable.Text(r.GetSweep()), printable.Text(r.GetOwner()), text.SweepPhase(r), text.Of(s.GetEndedTrials(), s.GetTrials()),
			printable.Text(s.GetWinner().GetJob()), accuracy, loss, cli.TimeCell(w, r.GetSubmittedUnixNanos()),
		})
	}
	return (&layout.Table{Optional: []string{"SUBMITTED", "LOSS", "WINNER", "OWNER"}}).Print(w, rows)
}

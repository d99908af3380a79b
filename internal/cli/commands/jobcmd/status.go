package jobcmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

func statusCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var why bool
	c := &cobra.Command{
		Use:     "status JOB|SWEEP|RUN",
		Short:   "Show the status of a job or run",
		Long:    "Shows a job's phase, progress, loss, accuracy and digest, and why it waits.",
		Example: "  coordinator job status lenet-relu-k3v9qa\n  coordinator job status runs/lenet-relu-1 -o json | jq .test_accuracy",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				s, err := run.Status(c.Context())
				if err != nil {
					return err
				}
				if why && o != cli.JSON {
					if _, local := run.Source().(*runs.Folders); local && (s.Reason == "" || s.Phase.Ended()) {
						return layout.Printf(c.OutOrStdout(), "run %s is %s: its folder does not record where the time of a step goes, but the page of `coordinator train --web` shows it\n", s.Job, text.Phase(s.Phase))
					}
					return PrintWhy(c.OutOrStdout(), s)
				}
				return showStatus(c, run.Source(), o, s, runs.DataOf([]byte(s.GetRecipe())))
			})
		},
	}
	c.Flags().BoolVar(&why, "why", false, "show where the time of the last steps went, and what would make them faster")
	o.Flag(c)
	return c
}

func showStatus(c *cobra.Command, from runs.Source, o cli.Output, s *api.JobStatus, about runs.DataJSON) error {
	w, advice := c.OutOrStdout(), runs.Advice(s, from.Rows(c.Context(), s.GetJob(), 0))
	if o == cli.JSON {
		j := runs.StatusOf(s)
		j.DataJSON, j.Advice = about, advice
		return cli.WriteJSON(w, j)
	}
	if err := printStatus(w, s, about); err != nil || advice == "" {
		return err
	}
	_, err := fmt.Fprintln(w, "\n"+advice)
	return err
}

func printStatus(w io.Writer, s *api.JobStatus, about runs.DataJSON) error {
	phase := text.Phase(s.GetPhase())
	if s.GetReason() != "" {
		phase += ": " + strings.TrimPrefix(s.GetReason(), phase+": ")
	}
	rows := [][]string{
		{"job", printable.Text(s.GetJob())},
		{"phase", printable.Text(phase)},
		{"data", about.String()},
		{"epoch", text.Of(s.GetEpoch(), s.GetEpochs())},
		{"step", text.Of(s.GetStep(), s.GetSteps())},
		{"committed", fmt.Sprint(s.GetCommitted())},
		{"loss", text.TrainLoss(s)}, // of the last step; an epoch's mean is its train loss
		{"test loss", text.TestLoss(s)},
		{"test accuracy", text.Accuracy(s)},
		{"test top-5", text.Top5(s)},
		{"images/s", text.Rate(s.GetImagesPerSecond())},
		{"workers", workers(s)},
		{"digest", text.At(s.GetDigest(), s.GetDigestStep())},
		{"checkpoint", text.At(s.GetCheckpointSha256(), s.GetCheckpointStep())},
		{"recipe", s.GetRecipeHash()},
		{"submitted", text.Local(s.GetSubmittedUnixNanos())},
		{"started", text.Local(s.GetStartedUnixNanos())},
		{"ended", text.Local(s.GetEndedUnixNanos())},
	}
	for _, row := range [][]string{
		{"best", runs.BestOf(s).String()},
		{"sums", s.GetSums()},
		{"scaling", s.GetScaling()},
		{"owner", s.GetOwner()},
		{"priority", fmt.Sprint(s.GetPriority())},
		{"sweep", s.GetSweep()},
		{"tags", tagsOf(s)},
	} {
		if row[1] != "" {
			rows = append(rows, []string{row[0], printable.Text(row[1])})
		}
	}
	return layout.Pairs(w, append(rows, notesRows(s.GetNotes())...))
}

// workers returns how many workers compute, or took part in a job that has ended, and what
// each has contributed.
func workers(s *api.JobStatus) string {
	parts := []string{}
	for _, id := range slices.Sorted(maps.Keys(s.GetWorkersUsed())) {
		parts = append(parts, fmt.Sprintf("%s %d", id, s.GetWorkersUsed()[id]))
	}
	count := fmt.Sprint(s.GetWorkers())
	if s.GetPhase().Ended() {
		count = text.Grouped(len(parts))
	}
	if len(parts) == 0 {
		return count
	}
	return fmt.Sprintf("%s (partials: %s)", count, strings.Join(parts, ", "))
}

package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

func tagCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var remove []string
	c := &cobra.Command{
		Use:   "tag JOB|SWEEP|RUN [TAG...]",
		Short: "Add or remove tags of a job or run",
		Long: `Adds tags to a cluster's job or the folder of a run, at any time, and prints its
tags and notes. ` + "`coordinator job list --tag TAG`" + ` finds it again.`,
		Example: "  coordinator job tag lenet-relu-k3v9qa baseline keep\n  coordinator job tag runs/lenet-relu-1 --remove baseline",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			change := &api.JobLabel{Job: args[0], Remove: remove}
			for _, tags := range args[1:] {
				if runs.MadeByTrain(tags) && strings.ContainsAny(tags, `/\`) { // as after `job tag runs/* TAG`
					return failure.Usagef("%s is a run, not a tag: tag one run at a time", platform.Quote(tags))
				}
				change.Add = append(change.Add, strings.Split(tags, ",")...)
			}
			return changeLabels(c, r, o, change)
		},
	}
	c.Flags().StringSliceVar(&remove, "remove", nil, "comma-separated `tags` to remove")
	o.Flag(c)
	return c
}

// LabelledJSON is what -o json prints.
type LabelledJSON struct {
	Job string `json:"job"`
	job.Metadata
}

// changeLabels changes the tags and notes of a run or a cluster's job, and prints them.
func changeLabels(c *cobra.Command, r *remote.Flags, o cli.Output, change *api.JobLabel) (err error) {
	if err := cmp.Or(job.Metadata{Tags: change.Add, Notes: change.GetNotes()}.Check(), job.Metadata{Tags: change.Remove}.Check()); err != nil {
		return failure.Usage(err)
	}
	var now LabelledJSON
	err = r.WithRun(c, change.Job, func(run runs.Run) (err error) {
		now.Job = run.ID()
		now.Metadata, err = run.Label(c.Context(), change)
		return err
	})
	if err != nil {
		return fmt.Errorf("tags and notes of %s: %w", platform.Quote(change.Job), err)
	}
	rows := [][]string{{"job", printable.Text(now.Job)}, {"tags", printable.Text(strings.Join(now.Tags, ","))}}
	return o.Show(c, now, func(w io.Writer) error { return layout.Pairs(w, append(rows, notesRows(now.Notes)...)) })
}

func noteCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "note JOB|SWEEP|RUN [TEXT]",
		Short: "Set the notes of a job or run",
		Long: `Replaces the notes of a cluster's job or the folder of a run, at any time, and
prints its tags and notes. An empty text removes the notes.`,
		Example: `  coordinator job note runs/lenet-relu-1 "overfits after epoch 3"`,
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			change := &api.JobLabel{Job: args[0]}
			if len(args) == 2 {
				change.Notes = new(strings.TrimSpace(strings.ReplaceAll(args[1], "\r\n", "\n")))
			}
			return changeLabels(c, r, o, change)
		},
	})
}

// notesRows returns a row of a table for each line of a job's notes.
func notesRows(notes string) (rows [][]string) {
	heading := "notes"
	for line := range strings.Lines(notes) {
		rows = append(rows, []string{heading, cmp.Or(printable.Text(strings.TrimSuffix(line, "\n")), " ")})
		heading = ""
	}
	return rows
}

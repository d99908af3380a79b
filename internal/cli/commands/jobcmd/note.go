package jobcmd

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/text/printable"
)

func noteCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "note JOB|SWEEP|RUN [TEXT]",
		Short: "Set the notes of a job or run",
		Long: `Replaces the notes of a cluster's job or the folder of a run, at any time, and
prints its tags and notes. An empty text removes the notes.`,
		Example: `  coordinator job note runs/lenet-relu-1 "overfits after epoch 3"`,
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			change := &api.JobLabel{Job: args[0]}
			if len(args) == 2 {
				notes := strings.TrimSpace(strings.ReplaceAll(args[1], "\r\n", "\n"))
				change.Notes = &notes
			}
			return changeLabels(c, r, o, change)
		},
	}
	o.Flag(c)
	return c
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

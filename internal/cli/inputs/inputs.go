// Package inputs opens data sets and weights for commands: it adds flags, notes, progress and
// questions to package source.
package inputs

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/data"
	"convoy/data/fetch"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/jobs/source"
)

// Opener returns the opener of a command. It prints on stderr, and on a terminal it offers to
// fetch a published set. r is nil if the command has no flags for a cluster.
func Opener(c *cobra.Command, r *remote.Flags) source.Opener {
	o := source.Opener{
		Note:     func(text string) { cli.Note(c, text) },
		Progress: OnMeter(progress.NewStages(c)),
		Cluster:  func(do func(*client.Client) error) error { return cmp.Or(r, remote.Default()).WithProgress(c, do) },
		Fetch: func(ctx context.Context, name, dir string) (bool, error) {
			in, out := c.InOrStdin(), c.ErrOrStderr()
			set, _ := fetch.Find(source.Fetchable(), name)
			if !progress.IsTerminal(in) || !progress.IsTerminal(out) || !Agreed(ctx, in, out, set) {
				return false, nil
			}
			_, err := FetchInto(c, set, dir, FetchFlags{})
			return true, err
		},
	}
	if c.Flags().Lookup("data-dir") != nil {
		o.DirSetting = "--data-dir"
	}
	return o
}

// OnMeter shows the stages of reading a data set.
func OnMeter(meter *progress.Stages) data.ProgressFunc {
	return func(stage data.Stage, done, total int64) {
		meter.Show(string(stage), progress.Unit(stage.Unit()), done, total)
	}
}

// DataFlags name a data set for a trained network.
type DataFlags struct{ Name, Dir string }

// Flags adds the flags to c. unset describes their default.
func (d *DataFlags) Flags(c *cobra.Command, unset string) {
	c.Flags().StringVar(&d.Name, "data", "", "data set by name, or its folder (default "+unset+")")
	c.Flags().StringVar(&d.Dir, "data-dir", "", "folder that holds the data set's files")
}

// Open opens the data set that the flags name, nil if they name none.
func (d *DataFlags) Open(c *cobra.Command) (*data.Set, error) {
	if *d == (DataFlags{}) {
		return nil, nil
	}
	return Opener(c, nil).Named(c.Context(), d.Name, d.Dir)
}

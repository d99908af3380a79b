// Package inputs opens data sets and weights for commands: it adds flags, notes, progress and
// questions to package source.
package inputs

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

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
		Note:    func(text string) { cli.Note(c, text) },
		Cluster: cmp.Or(r, remote.Default()).With,
		Fetch: func(ctx context.Context, set fetch.Set, dir string) (bool, error) {
			in, out := c.InOrStdin(), c.ErrOrStderr()
			if !progress.IsTerminal(in) || !progress.IsTerminal(out) || !Agreed(ctx, in, out, set) {
				return false, nil
			}
			_, err := FetchInto(c, set, dir, FetchFlags{})
			return true, err
		},
	}
	switch {
	case c.Flags().Lookup("data-dir") != nil:
		o.DirSetting = "--data-dir"
	case c.Flags().Lookup("set") != nil:
		o.DirSetting = "--set data.dir=FOLDER"
	}
	return o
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

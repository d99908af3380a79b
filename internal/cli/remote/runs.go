package remote

import (
	"errors"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/runs"
)

// ARun says how to name a run on the command line; see runs.Finder.
const ARun = cli.AJob + ", a sweep, or the folder of a run or sweep"

// WithRun calls do with the run that a name means.
func (r *Flags) WithRun(c *cobra.Command, name string, do func(runs.Run) error) error {
	return r.WithFinder(c, func(f *runs.Finder) error {
		run, err := f.Run(c.Context(), name)
		if err != nil {
			return err
		}
		return do(run)
	})
}

// WithFinder calls do with a finder, which connects to the cluster only if a name needs it.
func (r *Flags) WithFinder(c *cobra.Command, do func(*runs.Finder) error) error {
	report, done := transfers(c)
	defer done()
	finish := func(err error) error { return err }
	f := &runs.Finder{
		Note: func(text string) { cli.Note(c, data.Printable(text)) },
		Dial: func() (*client.Client, error) {
			cl, hangUp, err := r.dial(report)
			if err == nil {
				finish = hangUp
			}
			return cl, err
		},
	}
	err := do(f)
	return errors.Join(finish(err), f.Close())
}

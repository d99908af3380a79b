// Package modelcmd has the commands of `coordinator model`. Package inspect does their work.
package modelcmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/inspect"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// DefaultClasses is the number of classes that a model is shown with.
const DefaultClasses = 10

// Command returns `coordinator model`.
func Command() *cobra.Command {
	return cli.Group("model", "Show the models, and use trained networks",
		`list and summary show the models that a job file or `+"`train --model`"+` can name.
predict, eval and features use a trained network, and export writes one for
other programs. They compute on this machine, and connect to a cluster only to
download from a job that you name.`,
		listCommand(), summaryCommand(), predictCommand(), evalCommand(), featuresCommand(), exportCommand())
}

// How to name a trained network, in help texts and in errors.
const (
	networkHelp = `

The network is the newest checkpoint of a run's folder or a cluster's job, or a
.safetensors file. A sweep stands for its winner.`
	aNetwork = "a run's folder, a checkpoint's .safetensors file, a cluster's job, or a sweep"
)

// networkFlags are the flags of the commands that use a trained network.
type networkFlags struct {
	best    bool
	data    inputs.DataFlags
	cluster remote.Flags
}

func (f *networkFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&f.best, "best", false, "use the best epoch's checkpoint")
	f.data.Flags(c, "the run's own")
	f.cluster.Flags(c, client.DefaultTimeout)
	progress.Flag(c)
}

// withCheckpoint calls do with the run that a name means, the path of its checkpoint, and the
// data set that the flags name, which may be nil.
func (f *networkFlags) withCheckpoint(c *cobra.Command, name string, do func(run runs.Run, path string, set *data.Set) error) error {
	return f.cluster.WithRun(c, name, func(run runs.Run) error {
		path, err := run.Model(c.Context(), f.best)
		if err != nil {
			return err
		}
		about, _ := checkpoint.About(path) // do explains what is wrong with the file
		set, err := f.data.Open(c, about.Recipe)
		if err != nil {
			return err
		}
		return do(run, path, set)
	})
}

// withNetwork is withCheckpoint for the opened network. A cluster supplies its job's data set.
func (f *networkFlags) withNetwork(c *cobra.Command, name string, do func(*inspect.Trained, *data.Set) error) error {
	found := false
	err := f.withCheckpoint(c, name, func(run runs.Run, path string, set *data.Set) error {
		found = true
		t, err := inspect.Open(path)
		if err != nil {
			return failure.Usage(err)
		}
		cluster, downloaded := run.Source().(*client.Client)
		if downloaded {
			t.File = run.ID()
			_ = os.Remove(path) // in case a signal ends the process; otherwise WithRun removes it
		}
		if downloaded && t.Manifest() == nil {
			m, err := cluster.Manifest(c.Context(), t.Recipe.Data)
			if err == nil {
				err = t.SetShards(m, func(sha digest.Sum) ([]byte, error) { return cluster.Shard(c.Context(), sha) },
					func() ([]byte, error) { return cluster.FileNames(c.Context(), t.Recipe.Data) })
			}
			if err != nil && set == nil {
				return fmt.Errorf("data set %s of job %s: %w; or name the set with --data", t.Recipe.Data.Name, run.ID(), err)
			}
		}
		if set != nil {
			if err := t.SetData(set); err != nil {
				return failure.Usage(err)
			}
		}
		return do(t, set)
	})
	if !found && errors.As(err, new(*client.UnreachableError)) && !c.Flags().Changed("addr") { // most likely a mistyped path
		return failure.Usagef("%s is not a file or folder, and %w", platform.Quote(name), err)
	}
	return err
}

// Package modulecmd has the commands that the Python package needs to convert a PyTorch module and to save a
// picture. They exist only for a parent process, and like its protocol they may change at any time.
package modulecmd

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// Command returns `coordinator module`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "module", Hidden: true}
	c.AddCommand(inputCommand(), stepsCommand(), computeCommand(), savePictureCommand())
	return c
}

// inputCommand prints the shape of a job's input. Its arguments are the module's own settings for the input.
func inputCommand() *cobra.Command {
	return jobCommand("input SETTING...", func(c *cobra.Command, settings []string, j *inputs.Job, o prepare.Opener) error {
		f, err := j.Read()
		if err == nil && slices.Contains([]job.Origin{job.OriginData, job.OriginEffort}, f.Origin("model.name")) { // the input size of a default network is not the module's
			f, err = inputs.ReadJob(j.File, append(j.Overrides(), "model=lenet-relu"))
		}
		if err == nil {
			r := resolve.NewResolution(f)
			r.Facts.Published = &jobfacts.Published{Model: f.Model, Input: settings, Exact: true}
			err = r.Resolve()
			f = r.File
		}
		if err != nil {
			return failure.Usage(err)
		}
		set, err := o.Data(c.Context(), &f)
		if err != nil {
			return err
		}
		d := set.Manifest.ForRecipe()
		height, width := f.Input.Size(d)
		return errors.Join(set.Close(), cli.WriteJSON(c.OutOrStdout(), []int{d.Channels, height, width}))
	})
}

// jobCommand returns a command that takes the flags of `train` or `job submit`, and skips those that do not
// describe the job.
func jobCommand(use string, run func(*cobra.Command, []string, *inputs.Job, prepare.Opener) error) *cobra.Command {
	var j inputs.Job
	var cluster remote.Flags
	var submits bool
	c := &cobra.Command{
		Use: use, FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(c *cobra.Command, args []string) error {
			o := inputs.Opener(c, &cluster)
			o.ClusterData = submits
			o.Notify, o.Trouble = nil, nil // the job itself has them again
			return run(c, args, &j, o)
		},
	}
	j.Flags(c.Flags())
	cluster.Flags(c, client.DefaultTimeout)
	progress.Flag(c)
	c.Flags().BoolVar(&submits, "submit", false, "the data set may be the cluster's")
	return new(cli.Output).With(c)
}

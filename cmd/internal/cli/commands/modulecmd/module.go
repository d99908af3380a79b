// Package modulecmd has the commands that the Python package needs to convert a PyTorch module. They exist
// only for a parent process, and like its protocol they may change at any time.
package modulecmd

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/client"
	"convoy/cluster/resolve"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
	"convoy/scoring"
	"convoy/train/gather"
)

// Command returns `coordinator module`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "module", Hidden: true}
	c.AddCommand(inputCommand(), stepsCommand(), computeCommand())
	return c
}

// inputCommand prints the shape of a job's input. Its arguments are the module's own settings for the input.
func inputCommand() *cobra.Command {
	return jobCommand("input SETTING...", func(c *cobra.Command, settings []string, j *inputs.Job, o gather.Opener) error {
		f, err := j.Read()
		if err == nil && f.Origin("model.name") == job.OriginEffort { // its input size is not the module's
			f, err = inputs.ReadJob(j.File, append(j.Overrides(), "model=lenet-relu"))
		}
		if err == nil {
			r := resolve.NewResolution(f)
			r.Facts.Published = &jobfacts.Published{Model: f.Model, Input: settings}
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
func jobCommand(use string, run func(*cobra.Command, []string, *inputs.Job, gather.Opener) error) *cobra.Command {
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

// computeCommand takes a converted folder with batch.safetensors, and writes results.safetensors there.
func computeCommand() *cobra.Command {
	return new(cli.Output).With(&cobra.Command{
		Use: "compute FOLDER", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			t, err := gather.Opener{}.Network(c.Context(), args[0])
			if err != nil {
				return err
			}
			batch, _, err := checkpoint.Tensors(filepath.Join(args[0], "batch.safetensors"))
			if err != nil {
				return err
			}
			labels := lists.Map(batch["labels"].Float32s(), func(label float32) int32 { return int32(label) })
			b := nn.Batch{Images: batch["images"].Float32s(), Labels: labels, Cuts: []int{0, len(labels)}}
			out, err := os.Create(filepath.Join(args[0], "results.safetensors"))
			if err != nil {
				return err
			}
			return errors.Join(checkpoint.WriteWeights(out, compute(t, b)), out.Close())
		},
	})
}

// compute returns the scores of a batch, and the gradient of each tensor that is not frozen.
func compute(t *scoring.Network, b nn.Batch) (results checkpoint.Weights) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	scores, grad := make([]float32, len(b.Labels)*t.Net.Classes()), make([]float32, len(t.Params))
	t.Net.NewInference(t.Params, nn.Views{}).NewRun(pool).Scores(b.Images, scores)
	t.Net.NewPass(pool).Gradient(t.Params, b, grad)
	results.Tensors = append(results.Tensors, checkpoint.NewNamed("scores", []int{len(b.Labels), t.Net.Classes()}, scores))
	for _, p := range t.Net.Tensors() {
		if !p.Frozen {
			results.Tensors = append(results.Tensors, checkpoint.NewNamed(p.Name, p.Dims, grad[p.Offset:][:p.Len]))
		}
	}
	return results
}

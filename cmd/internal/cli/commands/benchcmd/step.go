package benchcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
	"convoy/job"
)

func stepCommand() *cobra.Command {
	var run measurement
	o := lab.StepOptions{Precision: job.PrecisionFloat32}
	var profile string
	var file jobFile
	var gpu device.Flag
	c := &cobra.Command{
		Use:   "step",
		Short: "Measure a training step of a worker",
		Long: `Measures a worker's training step without communication. That includes the
forward and backward pass of each micro-batch, summing and hashing the
gradients, the optimizer step, and hashing the state in the steps that need it.
Images and labels are random. The result is the median of five measurements.

With --device, the GPU computes the gradient, and the time includes the copies
to and from it. Compiling its kernels and its self-check are not timed.

` + jobHelp + ` The job also gives batch size and micro-batches.
All layers are trained, with plain SGD.

` + layerTimesHelp,
		Example: `  coordinator bench step --model lenet-relu
  coordinator bench step --model lenet --batch 256 --threads 2 --seconds 10 -o json
  coordinator bench step --job examples/network.yaml --layer-times`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			run.complete(c, &o)
			if err := file.applyToStep(c, &o); err != nil {
				return err
			}
			if o.Device, err = gpu.Open(); err != nil {
				return err
			}
			if err := o.Check(); err != nil {
				return failure.Usage(err)
			}
			stop, err := startProfile(c, profile)
			if err != nil {
				return err
			}
			r, err := lab.Step(c.Context(), o)
			if err = errors.Join(err, stop()); err != nil {
				return err
			}
			if r.DeviceNote != "" {
				cli.Note(c, r.DeviceNote)
			}
			if run.output == cli.JSON {
				return jsonout.Line(c.OutOrStdout(), r)
			}
			return errors.Join(printStep(c.OutOrStdout(), r), printLayerTimes(c.OutOrStdout(), r.LayerTimes, r.Batch))
		},
	}
	stepFlags(c, &o)
	file.flags(c)
	gpu.Add(c.Flags())
	layerTimesFlag(c, &o.LayerTimes)
	c.Flags().Var(cli.TrainingPrecision(&o.Precision), "precision", "arithmetic: fp32, or mixed for 16-bit integer products")
	c.Flags().StringVar(&profile, "cpu-profile", "", "write a profile to this file, for go tool pprof")
	outfile.Flag(c)
	run.flags(c, 5)
	help.Measurement.Add(c.Flags(), "micro-batches", "seconds", "algorithm", "cpu-profile")
	help.Common(c, "model", "job", "layer-times", "batch", "threads", "device", "precision", "output")
	return c
}

func stepFlags(c *cobra.Command, o *lab.StepOptions) {
	c.Flags().StringVar(&o.Model, "model", "lenet-relu", "network to measure")
	c.Flags().IntVar(&o.Batch, "batch", 0, "batch size (default 256, 128, 32, 16 or 8, by model)")
	c.Flags().IntVar(&o.MicroBatches, "micro-batches", 8, "micro-batches per batch, a power of two; as in a job, the default can be lower with batch normalisation")
}

// complete adds the shared flags to o, and the defaults of stepFlags that depend on the model.
func (r *measurement) complete(c *cobra.Command, o *lab.StepOptions) {
	o.Direct, o.Threads, o.Time = r.algorithm.Direct(), r.threads, r.time()
	if !c.Flags().Changed("batch") {
		o.Batch = lab.DefaultBatch(o.Model)
	}
	if examples := job.DefaultsFor(o.Model, job.Data{}).MicroBatch; !c.Flags().Changed("micro-batches") {
		o.MicroBatches = job.MicroBatchesOf(o.Batch, examples)
	}
}

// startProfile starts a CPU profile, unless path is empty.
func startProfile(c *cobra.Command, path string) (stop func() error, err error) {
	if path == "" {
		return func() error { return nil }, nil
	}
	file, err := outfile.Claim(c, path, outfile.Profile)
	if err != nil {
		return nil, err
	}
	var profile bytes.Buffer
	return func() error {
		pprof.StopCPUProfile()
		return file.Write(profile.Bytes())
	}, pprof.StartCPUProfile(&profile)
}

func printStep(w io.Writer, r lab.StepResult) error {
	return layout.Pairs(w, [][]string{
		{"model", r.Model},
		{"batch", fmt.Sprintf("%d in %d micro-batches", r.Batch, r.MicroBatches)},
		{"device", r.Device},
		{"threads", fmt.Sprint(r.Threads)},
		{"kernels", fmt.Sprintf("%s, algorithm %s, precision %s", r.Implementation, r.Algorithm, r.Precision)},
		{"images/s", fmt.Sprintf("%.4g (%.4g to %.4g)", r.ImagesPerSec, r.Min, r.Max)},
		{"ms a step", fmt.Sprintf("%.4g", 1000*r.Seconds)},
		{"GFLOP/s", fmt.Sprintf("%.4g", r.GFLOPS)},
		{"loss", fmt.Sprintf("%.4g", r.Loss)},
	})
}

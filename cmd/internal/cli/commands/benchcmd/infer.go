package benchcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/job"
)

func inferCommand() *cobra.Command {
	var run measurement
	var names []string
	var batch int
	var file jobFile
	var layerTimes bool
	precision := job.PrecisionFloat32
	c := &cobra.Command{
		Use:   "infer",
		Short: "Measure inference throughput and latency",
		Long: `Measures the forward pass, without decoding or preprocessing. Throughput is in
images/s for a large number of images. Latency is the median time for a single
image on all threads. Weights and images are random, and the input size is the
one in the network's paper.

` + jobHelp + ` The job's batch size is not used.

` + layerTimesHelp,
		Example: `  coordinator bench infer
  coordinator bench infer --model resnet18,vgg16 --threads 1 -o json
  coordinator bench infer --job examples/network.yaml --layer-times`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if len(names) == 0 {
				return failure.Usage(errors.New("--model is empty: name a network, such as resnet18"))
			}
			if c.Flags().Changed("job") && !c.Flags().Changed("model") {
				names = []string{""} // the job names it
			}
			var all []lab.InferOptions
			for _, name := range names {
				o := lab.InferOptions{Model: name, Direct: run.algorithm.Direct(), Precision: precision, Batch: batch, Threads: run.threads, Time: run.time(), LayerTimes: layerTimes}
				if err := file.applyToInference(c, &o); err != nil {
					return err
				}
				if err := o.Check(); err != nil {
					return failure.Usage(err)
				}
				all = append(all, o)
			}
			return measureInference(c, all, file.kind, run.output)
		},
	}
	c.Flags().StringSliceVar(&names, "model", []string{"resnet18", "resnet50", "mobilenet-v2"}, "networks to measure")
	c.Flags().IntVar(&batch, "batch", 8, "batch size per thread when measuring throughput")
	c.Flags().Var(cli.InferencePrecision(&precision), "precision", "arithmetic: fp32, or int16 for 16-bit integer products")
	file.flags(c)
	layerTimesFlag(c, &layerTimes)
	run.flags(c, 2)
	help.Measurement.Add(c.Flags(), "seconds", "algorithm")
	help.Common(c, "model", "job", "layer-times", "batch", "threads", "precision", "output")
	return c
}

// measureInference prints each network's result when it is ready.
func measureInference(c *cobra.Command, all []lab.InferOptions, kind target.Kind, output cli.Output) error {
	for i, o := range all {
		r, err := lab.Infer(c.Context(), o)
		switch {
		case err != nil:
		case output == cli.JSON:
			err = jsonout.Line(c.OutOrStdout(), r)
		default:
			err = errors.Join(printInference(c.OutOrStdout(), r, kind, i == 0), printLayerTimes(c.OutOrStdout(), r.LayerTimes, r.Batch))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func printInference(w io.Writer, r lab.InferResult, kind target.Kind, first bool) error {
	if !first {
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
	}
	return layout.Pairs(w, [][]string{
		{"model", fmt.Sprintf("%s, %d×%d×%d, %d %s", r.Model, r.Input[0], r.Input[1], r.Input[2], r.Classes, kind.Noun(r.Classes))},
		{"threads", fmt.Sprint(r.Threads)},
		{"kernels", fmt.Sprintf("%s, algorithm %s, precision %s", r.Implementation, r.Algorithm, r.Precision)},
		{"images/s", fmt.Sprintf("%s (%s to %s) in batches of %d", text.Significant(r.ImagesPerSec), text.Significant(r.Min), text.Significant(r.Max), r.Batch)},
		{"one image", text.Significant(1000*r.Latency) + " ms"},
	})
}

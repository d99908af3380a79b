package benchcmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/job"
)

func kernelsCommand() *cobra.Command {
	var run measurement
	var o lab.KernelOptions
	precision := job.PrecisionFloat32
	c := &cobra.Command{
		Use:   "kernels",
		Short: "Measure the forward and backward pass of each layer",
		Long: `Measures each convolution and fully connected layer of the models: the forward
pass, the input gradient and the weight gradient. Layers with the same geometry
are measured once. The output ends with each network's forward pass and the sum
of its layers' limits. Small layers that are vectorised across examples (one per
SIMD lane) share one row, with both gradients under WEIGHTS.

Beside each time is the percentage of its roofline limit that the layer reaches.
The limit is the longer of two times:
  A  arithmetic: the algorithm's multiply-adds at the peak of float32 or int16,
     measured in registers. Winograd's transforms and rounding do not count.
  M  memory: reading each input and writing each output once. It is measured on
     the layer's own operands, so it reflects the cache that holds them.
A layer that skips zeros, or saves multiplications by vectorising across
examples, can exceed 100 %.`,
		Example: `  coordinator bench kernels --model alexnet
  coordinator bench kernels --threads 1 --algorithm direct
  coordinator bench kernels --model vgg11 -o json | jq '.layers[].forward.limit'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o.Direct, o.Threads, o.Time = run.algorithm.Direct(), run.threads, run.time()
			o.Mixed = precision == job.PrecisionMixed
			if err := o.Check(); err != nil {
				return failure.Usage(err)
			}
			if run.output == cli.JSON {
				var k kernelsJSON
				if err := lab.Kernels(c.Context(), o, &k); err != nil {
					return err
				}
				return jsonout.Line(c.OutOrStdout(), k.KernelsResult)
			}
			table, err := lab.NewKernelsTable(c.OutOrStdout(), o)
			if err != nil {
				return err
			}
			return lab.Kernels(c.Context(), o, table)
		},
	}
	c.Flags().StringVar(&o.Model, "model", "", "network whose layers are measured (default all)")
	c.Flags().IntVar(&o.Batch, "batch", 0, "batch size (default 256, 128, 32, 16 or 8, by model)")
	c.Flags().Var(cli.TrainingPrecision(&precision), "precision", "arithmetic: fp32, or mixed for 16-bit integer products")
	run.flags(c, 0.25)
	return c
}

// kernelsJSON collects the results, to print them as one line at the end.
type kernelsJSON struct{ lab.KernelsResult }

func (k *kernelsJSON) Peak(p lab.Peak) error {
	k.KernelsResult.Peak = p
	return nil
}

func (k *kernelsJSON) Layer(l lab.LayerResult) error {
	k.Layers = append(k.Layers, l)
	return nil
}

func (k *kernelsJSON) Network(n lab.NetworkResult) error {
	k.Networks = append(k.Networks, n)
	return nil
}

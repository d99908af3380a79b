package benchcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lab/speed"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func kernelsCommand() *cobra.Command {
	var run measurement
	var o speed.KernelOptions
	c := &cobra.Command{
		Use:   "kernels",
		Short: "Measure each layer: forward pass and both gradients",
		Long: `Measures each convolution and fully connected layer of the models: the forward
pass and both gradients. Layers with the same geometry are measured once. The
forward passes of the networks follow. GFLOP/s count the operations of the
direct algorithm, so Winograd's algorithm can exceed the peak, which is measured
first with independent multiply-adds in registers. Layers that run in the lanes
of the vectors share one row, with both gradients under WEIGHTS.`,
		Example: `  coordinator bench kernels --model alexnet
  coordinator bench kernels --threads 1 --algorithm direct
  coordinator bench kernels --model vgg11 -o json | jq '.layers[].forward.gflops'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o.Direct, o.Threads, o.Time = run.algorithm.Direct(), run.threads, run.time()
			if err := o.Check(); err != nil {
				return failure.Usage(err)
			}
			if run.output == cli.JSON {
				var k kernelsJSON
				if err := speed.Kernels(c.Context(), o, &k); err != nil {
					return err
				}
				return jsonout.Line(c.OutOrStdout(), k.KernelsResult)
			}
			return speed.Kernels(c.Context(), o, kernelsTable{c.OutOrStdout()})
		},
	}
	c.Flags().StringVar(&o.Model, "model", "", "network whose layers are measured (default all)")
	c.Flags().IntVar(&o.Batch, "batch", 0, "examples (default 256, 128, 32, 16 or 8, by model)")
	run.flags(c, 0.25)
	return c
}

// kernelsJSON collects the results, to print them as one line at the end.
type kernelsJSON struct{ speed.KernelsResult }

func (k *kernelsJSON) Peak(p speed.Peak) error {
	k.KernelsResult.Peak = p
	return nil
}

func (k *kernelsJSON) Layer(l speed.LayerResult) error {
	k.Layers = append(k.Layers, l)
	return nil
}

func (k *kernelsJSON) Network(n speed.NetworkResult) error {
	k.Networks = append(k.Networks, n)
	return nil
}

// kernelsTable prints each result when it is ready, since the measurement takes long. So its
// columns have fixed widths.
type kernelsTable struct{ w io.Writer }

// kernelsWidth is the width of a row. With less room, its figures get a line of their own.
const kernelsWidth = 165

func (k kernelsTable) row(name string, batch any, shape, algorithm, pack string, directions ...[3]string) error {
	line := fmt.Sprintf("%-24s %5v  %-31s %-20s ", name, batch, shape, algorithm)
	if room := layout.Room(k.w); room < kernelsWidth {
		line = layout.Lines(fmt.Sprintf("%s  %v  %s  %s\n", name, batch, shape, algorithm), room)
	}
	line += fmt.Sprintf("%8s", pack)
	for _, d := range directions {
		line += fmt.Sprintf(" %11s %7s %3s", d[0], d[1], d[2])
	}
	_, err := fmt.Fprintln(layout.Raw(k.w), line)
	return err
}

func (k kernelsTable) Peak(p speed.Peak) error {
	clock := text.If(p.GHz > 0, fmt.Sprintf(" at %.2f GHz", p.GHz))
	_, err := fmt.Fprintf(k.w, "peak of %s, %d threads: %.1f GFLOP/s%s\n\n", p.Implementation, p.Threads, p.GFLOPS, clock)
	return errors.Join(err, k.row("LAYER", "BATCH", "SHAPE", "ALGORITHM", "PACK ms",
		[3]string{"FORWARD", "GFLOP/s", "%"}, [3]string{"DATA", "GFLOP/s", "%"}, [3]string{"WEIGHTS", "GFLOP/s", "%"}))
}

func (k kernelsTable) Layer(l speed.LayerResult) error {
	return k.row(l.Model+" "+l.Name, l.Batch, l.Shape(), l.Algorithm, fmt.Sprintf("%.3f", l.PackMS),
		rateCells(l.Forward), rateCells(l.BackwardData), rateCells(l.BackwardWeights))
}

func (k kernelsTable) Network(n speed.NetworkResult) error {
	return k.row(n.Model, n.Batch, "the whole network", "-", "-", rateCells(n.Forward))
}

func rateCells(r speed.Rate) [3]string {
	if r.MS == 0 {
		return [3]string{"-", "-", "-"}
	}
	return [3]string{fmt.Sprintf("%.3f ms", r.MS), fmt.Sprintf("%.1f", r.GFLOPS), fmt.Sprintf("%.0f", r.Percent)}
}

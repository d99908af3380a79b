package benchcmd

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/picture"
	"convoy/internal/lab/scaling"
	"convoy/internal/lab/speed"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// scalingOptions are the flags of `bench scaling`, as they are typed.
type scalingOptions struct {
	o       scaling.Options
	mode    string
	seconds float64
	plot    string
	output  cli.Output
}

func scalingCommand() *cobra.Command {
	var f scalingOptions
	c := &cobra.Command{
		Use:   "scaling",
		Short: "Measure clusters of different sizes on this machine",
		Long: `Starts clusters of real processes on loopback, one for each number of workers
and of coordinators. Each trains the same model. The command prints images/s,
speed-up, efficiency, how the workers spend their time, and the common digest.
On Linux each worker gets its own cores while there are enough. With
--simulate-compute workers sleep instead of computing, while all traffic is
real: that measures the coordination, with up to 64 workers.

A second table says who added the sums, and the overhead of a step beyond its
computation. If CORE LOAD is near or above 100 %, this machine's cores limit
that time.

With --link-rate each coordinator and worker has a network link of its own, as on
separate computers. It carries the given rate in each direction. Coordinators
then run the NATS servers. The command also prints the busiest link, how many
gradients it carried in a step, and the bytes on all links relative to those
that the protocol needs. This needs root on Linux. The machine's own network
interfaces are not used.`,
		Example: `  coordinator bench scaling --workers 1,2 --replicas 1,3 --model lenet
  coordinator bench scaling --workers 2 --replicas 3 --model alexnet --batch 32 -o json
  coordinator bench scaling --workers 1,4,16,64 --simulate-compute 50ms --plot coordination.svg
  sudo coordinator bench scaling --link-rate 1gbit --model nin --simulate-compute 1s`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	flags := c.Flags()
	flags.StringVar(&f.o.Model, "model", "lenet-relu", "network to train")
	flags.IntVar(&f.o.Batch, "batch", 0, "examples of a step, in weak mode of each worker (default 256, 128, 32, 16 or 8, by model)")
	flags.IntVar(&f.o.MicroBatches, "micro-batches", 0, "slices of the batch, a power of two (default 8, or more for more workers)")
	flags.StringVar(&f.mode, "mode", string(scaling.Strong), "strong: all workers share one batch; weak: each worker adds a batch")
	flags.IntSliceVar(&f.o.Workers, "workers", []int{1, 2}, "numbers of workers")
	flags.IntSliceVar(&f.o.Replicas, "replicas", []int{1, 3}, "numbers of coordinators")
	flags.IntVar(&f.o.Threads, "threads", 1, "threads of each worker")
	flags.Float64Var(&f.seconds, "seconds", 10, "time of each measurement, after the warm-up")
	flags.StringVar(&f.o.Wire, "wire", "", "gradients on the wire: fp32, the default, or bf16")
	flags.IntVar(&f.o.WireUnit, "wire-unit", 0, "with bf16, micro-batches of the smallest sum on the wire")
	flags.Var(cli.DurationFlag(&f.o.Simulate), "simulate-compute", "let each worker sleep this long in each step instead of computing")
	flags.Var(&f.o.Link, "link-rate", "give each process a network link of its own with this rate, such as 100mbit or 1gbit (Linux, root)")
	flags.Float64Var(&f.o.Loss, "packet-loss", 0, "with --link-rate, the `percent` of packets that are lost (needs nftables)")
	cli.Alias(flags, "link", "link-rate")
	cli.Alias(flags, "loss", "packet-loss")
	workerBinFlag(c, &f.o.Worker)
	flags.StringVar(&f.plot, "plot", "", "SVG or PNG file for a chart of the results")
	outfile.Flag(c)
	f.output.Flag(c)
	return c
}

func (f *scalingOptions) run(c *cobra.Command) error {
	f.o.Mode = scaling.Mode(f.mode)
	f.o.Time = time.Duration(min(max(f.seconds, 0), 1e6) * float64(time.Second))
	if !c.Flags().Changed("batch") {
		f.o.Batch = speed.DefaultBatch(f.o.Model)
	}
	if err := f.o.Check(); err != nil {
		return failure.Usage(err)
	}
	plot, err := outfile.ClaimPicture(c, f.plot, picture.Formats)
	if err != nil {
		return err
	}
	for _, w := range f.o.Warnings() {
		cli.Note(c, w)
	}
	r, err := scaling.Run(c.Context(), f.o, func(p scaling.Point) {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "%d replicas, %d workers: %.4g images/s (%.4g to %.4g)\n", p.Replicas, p.Workers, p.ImagesPerSec, p.Min, p.Max)
		if p.AddedWhy != "" {
			cli.Note(c, "the leader added the sums, because "+p.AddedWhy)
		}
	})
	if err != nil {
		return err
	}
	if plot != nil {
		content, err := picture.Scaling(scalingPanels(r), plot.Format)
		if err != nil {
			return err
		}
		if err := plot.Write(content); err != nil {
			return err
		}
	}
	if f.output == cli.JSON {
		err = jsonout.Line(c.OutOrStdout(), r)
	} else {
		err = PrintScaling(c.OutOrStdout(), r)
	}
	if r.Mode == scaling.Strong && !r.OneHash {
		err = errors.Join(err, fmt.Errorf("the runs have different digests after %d steps: a machine computes wrongly, or the programs are of different releases", r.Points[0].DigestStep))
	}
	return err
}

// PrintScaling prints the tables of `bench scaling`.
func PrintScaling(w io.Writer, r scaling.Result) error {
	head := fmt.Sprintf("%s, %s scaling, %d threads a worker, %d CPUs (%s)", r.Model, r.Mode, r.Threads, r.CPUs, runtime.GOARCH)
	head += text.If(r.SimulateMS > 0, fmt.Sprintf("; computing is simulated by sleeping %d ms", r.SimulateMS))
	head += text.If(r.Link != "", fmt.Sprintf("; each process has a link of %s", r.Link))
	head += text.If(r.Loss > 0, fmt.Sprintf(" that loses %g %% of the packets", r.Loss))
	out := cli.Printer{To: w}
	out.Printf("%s\n\n", head)
	rows := [][]string{{"REPLICAS", "WORKERS", "BATCH", "IMAGES/S", "MIN", "MAX", "MS/STEP", "SPEED-UP", "EFFICIENCY", "COMPUTE", "WAIT", "COMMUNICATION", "DIGEST"}}
	for _, p := range r.Points {
		rows = append(rows, []string{
			fmt.Sprint(p.Replicas), fmt.Sprint(p.Workers), fmt.Sprint(p.Batch),
			fmt.Sprintf("%.4g", p.ImagesPerSec), fmt.Sprintf("%.4g", p.Min), fmt.Sprintf("%.4g", p.Max), fmt.Sprintf("%.4g", p.StepMS),
			fmt.Sprintf("%.2f", p.SpeedUp), wholePercent(p.Efficiency), wholePercent(p.Compute), wholePercent(p.Wait), wholePercent(p.Communication),
			text.Short(p.Digest),
		})
	}
	out.Table(layout.Table{Keys: 2, Second: "COMPUTE"}, rows)
	out.Printf("\n")
	out.Table(layout.Table{Keys: 2, Second: "BUSIEST LINK"}, stepCosts(r))
	if r.Mode == scaling.Strong && r.OneHash {
		out.Printf("\none digest for all of them after %d steps\n", r.Points[0].DigestStep)
	}
	return out.Err
}

// stepCosts returns a table of what a step costs in time, on the cores and on the links.
func stepCosts(r scaling.Result) [][]string {
	rows := [][]string{{"REPLICAS", "WORKERS", "ADDED BY", "OVERHEAD MS", "CPU MS", "CORE LOAD"}}
	if r.Link != "" {
		rows[0] = append(rows[0], "BUSIEST LINK", "GRADIENTS", "CARRIED/NEEDED", "WITHOUT HEADERS")
	}
	for _, p := range r.Points {
		cpu, load := "-", "-"
		if p.CPUMS > 0 {
			cpu, load = text.Significant(p.CPUMS), wholePercent(p.CoreLoad)
		}
		row := []string{fmt.Sprint(p.Replicas), fmt.Sprint(p.Workers), string(p.AddedBy), text.Significant(p.OverheadMS), cpu, load}
		if t := p.Traffic; t != nil {
			link := t.BusiestLink
			if strings.HasPrefix(link, t.Leader+" ") {
				link += ", leader"
			}
			row = append(row, link, text.Significant(t.BusiestGradients), text.Significant(t.CarriedNeeded), text.Significant(t.PayloadNeeded))
		}
		rows = append(rows, row)
	}
	return rows
}

// scalingPanels returns the charts of a result, with a curve for each number of replicas.
func scalingPanels(r scaling.Result) []picture.Panel {
	panels := []picture.Panel{{Title: "images/s"}, {Title: "speed-up", SpeedUp: true}, {Title: "efficiency, %"}}
	if r.SimulateMS > 0 {
		panels[0].Title += ", simulated"
	}
	if r.Link != "" {
		panels = append(panels, picture.Panel{Title: "busiest link ÷ gradient"})
	}
	for i, p := range r.Points {
		values := []float64{p.ImagesPerSec, p.SpeedUp, 100 * p.Efficiency}
		if r.Link != "" {
			values = append(values, p.Traffic.BusiestGradients)
		}
		for k, y := range values {
			c := &panels[k]
			if i == 0 || p.Replicas != r.Points[i-1].Replicas {
				c.Series = append(c.Series, picture.Series{Name: fmt.Sprintf("%d replicas", p.Replicas)})
			}
			s := &c.Series[len(c.Series)-1]
			s.Points = append(s.Points, picture.Point{X: float64(p.Workers), Y: y})
			if k == 0 {
				s.Low, s.High = append(s.Low, p.Min), append(s.High, p.Max)
			}
		}
	}
	return panels
}

func wholePercent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

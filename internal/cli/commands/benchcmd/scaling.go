package benchcmd

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/picture"
	"convoy/internal/lab/local/hosts"
	"convoy/internal/lab/scaling"
	"convoy/internal/lab/speed"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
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
	links   hosts.Rates

	accuracy  float64
	calculate bool
	curves    curveFlags
}

func scalingCommand() *cobra.Command {
	var f scalingOptions
	c := &cobra.Command{
		Use:   "scaling [JOB.yaml|RUN]...",
		Short: "Measure how distributed training scales with the cluster's size",
		Long: `Starts clusters of real processes on loopback, one for each number of workers
and of coordinators. Each trains the same model. The command prints throughput,
speed-up, efficiency, how the workers spend their time, and the common digest.
On Linux each worker gets its own cores while there are enough. With
--simulate-compute workers sleep instead of computing, while all traffic is
real: that measures the coordination, with up to 64 workers.

A second table shows whether the leader or the workers (all-reduce) summed the
gradients, and the overhead of a step beyond its computation. If CORE LOAD is
near or above 100 %, this machine's cores limit the measurement.

With --link-rate each coordinator and worker has a network link of its own, as
on separate computers. The link has that bandwidth in each direction.
Coordinators then run the NATS servers. The command also prints the busiest
link, how many gradients it carried in a step, and the bytes on all links
relative to those that the protocol needs. This needs root on Linux. The
machine's own network interfaces are not used.

With --to-accuracy it estimates how long jobs take to reach an accuracy, for
each number of workers and each link. A job file is trained in this process,
once for each of --local-steps. Its run stays in --runs, where later calls reuse
or resume it. You can also name a run's folder, which is not changed. A worker's
compute time is measured on this machine. Then a cluster of workers that sleep
for that time measures the rest of a step, or --calculate derives it from the
size of the traffic. A single worker is assumed to have no network traffic.
--model times another network, and assumes that it needs the same epochs.`,
		Example: `  coordinator bench scaling --workers 1,2 --replicas 1,3 --model lenet
  coordinator bench scaling --workers 2 --replicas 3 --model alexnet --batch 32 -o json
  coordinator bench scaling --workers 1,4,16,64 --simulate-compute 50ms --plot coordination.svg
  sudo coordinator bench scaling --link-rate 1gbit --model nin --simulate-compute 1s
  sudo coordinator bench scaling examples/lenet.yaml --to-accuracy 0.95 --local-steps 1,8 --workers 4 --link-rate 10mbit,1gbit`,
		RunE: f.run,
	}
	flags := c.Flags()
	flags.StringVar(&f.o.Model, "model", "lenet-relu", "network to train")
	flags.IntVar(&f.o.Batch, "batch", 0, "batch size; per worker with --mode weak (default 256, 128, 32, 16 or 8, by model)")
	flags.IntVar(&f.o.MicroBatches, "micro-batches", 0, "micro-batches per batch, a power of two (default 8, or more for more workers)")
	flags.StringVar(&f.mode, "mode", string(scaling.Strong), "scaling mode: strong keeps the total batch size fixed, weak keeps the batch size per worker fixed")
	flags.IntSliceVar(&f.o.Workers, "workers", []int{1, 2}, "worker counts to measure")
	flags.IntSliceVar(&f.o.Replicas, "replicas", []int{1, 3}, "coordinator counts to measure; --to-accuracy takes a single count, and uses 3 unless you give one")
	flags.IntVar(&f.o.Threads, "threads", 1, "threads per worker")
	flags.Float64Var(&f.seconds, "seconds", 10, "duration of each measurement in seconds, after the warm-up")
	flags.StringVar(&f.o.Wire, "wire", "", "number format in which gradients are sent: fp32, the default, or bf16")
	flags.IntVar(&f.o.WireUnit, "wire-unit", 0, "with --wire bf16, the number of micro-batches that are summed before rounding")
	flags.Var(cli.DurationFlag(&f.o.Simulate), "simulate-compute", "let each worker sleep this long in each step instead of computing")
	flags.Var(&f.links, "link-rate", "limit each process to this network bandwidth, such as 100mbit or 1gbit (needs root on Linux); --to-accuracy takes a list")
	flags.Var(cli.DurationFlag(&f.o.Delay), "link-delay", "with --link-rate, the one-way latency between processes")
	flags.Float64Var(&f.o.Loss, "packet-loss", 0, "with --link-rate, the `percent` of packets that are lost (needs nftables)")
	flags.Float64Var(&f.accuracy, "to-accuracy", 0, "estimate the time until the named jobs reach this accuracy, a `fraction` such as 0.9")
	flags.IntSliceVar(&f.curves.localSteps, "local-steps", nil, "with --to-accuracy, the local_steps with which each job file is trained")
	flags.StringArrayVar(&f.curves.sets, "set", nil, "with --to-accuracy, override a job key, as KEY=VALUE; may be repeated")
	flags.StringVar(&f.curves.folder, "runs", "runs", "with --to-accuracy, the `folder` that keeps the runs")
	flags.BoolVar(&f.calculate, "calculate", false, "with --to-accuracy, calculate the communication time instead of measuring it on clusters")
	cli.Alias(flags, "link", "link-rate")
	cli.Alias(flags, "loss", "packet-loss")
	workerBinFlag(c, &f.o.Worker)
	flags.StringVar(&f.plot, "plot", "", "SVG or PNG file for a chart of the results")
	outfile.Flag(c)
	f.output.Flag(c)
	return c
}

func (f *scalingOptions) run(c *cobra.Command, args []string) error {
	f.o.Mode = scaling.Mode(f.mode)
	f.o.Time = time.Duration(min(max(f.seconds, 0), 1e6) * float64(time.Second))
	name := firstGiven(c, "local-steps", "set", "runs", "calculate")
	switch {
	case c.Flags().Changed("to-accuracy"):
		return f.toAccuracy(c, args)
	case name != "":
		return failure.Usagef("--%s applies only with --to-accuracy: add that flag, or leave this one out", name)
	case len(args) > 0:
		return failure.Usagef("job files and runs are accepted only with --to-accuracy: add that flag, or leave out %s", platform.Quote(args[0]))
	case len(f.links) > 1:
		return failure.Usagef("--link-rate %s: give one rate, or add --to-accuracy", f.links)
	case len(f.links) == 1:
		f.o.Link = f.links[0]
	}
	return f.speed(c)
}

// firstGiven returns the first of some flags that the command line has, or "".
func firstGiven(c *cobra.Command, names ...string) string {
	if i := slices.IndexFunc(names, c.Flags().Changed); i >= 0 {
		return names[i]
	}
	return ""
}

// speed measures the images/s of each cluster.
func (f *scalingOptions) speed(c *cobra.Command) error {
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
	if err == nil {
		err = drawScaling(plot, scalingPanels(r))
	}
	if err != nil {
		return err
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

// drawScaling does nothing without a file.
func drawScaling(plot *outfile.PictureFile, panels []picture.Panel) error {
	if plot == nil {
		return nil
	}
	content, err := picture.Scaling(panels, plot.Format)
	if err != nil {
		return err
	}
	return plot.Write(content)
}

// linkFaults continues a heading with the links' delay in seconds and their loss in percent.
func linkFaults(delay, loss float64) string {
	return text.If(delay > 0, fmt.Sprintf("; links delay packets by %.4g ms", 1000*delay)) + text.If(loss > 0, fmt.Sprintf("; links lose %.4g %% of the packets", loss))
}

// PrintScaling prints the tables of `bench scaling`.
func PrintScaling(w io.Writer, r scaling.Result) error {
	head := fmt.Sprintf("%s, %s scaling, %d threads a worker, %d CPUs (%s)", r.Model, r.Mode, r.Threads, r.CPUs, runtime.GOARCH)
	head += text.If(r.SimulateMS > 0, fmt.Sprintf("; computing is simulated by sleeping %d ms", r.SimulateMS))
	head += text.If(r.Link != "", fmt.Sprintf("; each process has a link of %s", r.Link))
	head += linkFaults(r.Delay, r.Loss)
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

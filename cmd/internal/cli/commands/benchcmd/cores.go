package benchcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/picture"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func coresCommand() *cobra.Command {
	var run measurement
	var o lab.CoresOptions
	var plot string
	var whole wholeRun
	c := &cobra.Command{
		Use:   "cores [FOLDER]",
		Short: "Show how speed grows with the number of threads",
		Long: `Compares a training step, and the prediction of a batch, on several threads
and on one. It measures up to this machine's number of cores. For every number
of threads it also estimates the speed-up: it computes their tasks one after
the other, times each, and counts only the longest path. Then it names the
serial parts and the operators with too few tasks.

The estimate charges each barrier a fixed cost. It assumes that the memory
delivers the traffic in the table, and that each thread has a whole core.

With a FOLDER or a flag of ` + "`train`" + `, it estimates a whole run instead, from
reading the images to writing the model (only on Linux). It trains the job on
one core in a temporary folder, once for one thread and once for each of
--threads, by default 16. Background work during timed tasks counts as one
more task. All other time counts as serial.`,
		Example: `  coordinator bench cores --model resnet18 --plot cores.svg
  coordinator bench cores --model mobilenet-v2 --batch 128 --threads 16,64 --only training -o json
  coordinator bench cores photos --model resnet18`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				if err := whole.job.TakeFolder(args[0]); err != nil {
					return failure.Usage(err)
				}
			}
			run.complete(c, &o.Step)
			if err := o.Check(); err != nil {
				return failure.Usage(err)
			}
			file, err := outfile.ClaimPicture(c, plot, picture.Formats)
			if err != nil {
				return err
			}
			if whole.wanted(c) {
				return whole.run(c, o.Threads, file, run.output)
			}
			r, err := lab.Cores(c.Context(), o)
			if err != nil {
				return err
			}
			if err := draw(file, coresPicture(r)); err != nil {
				return err
			}
			if run.output == cli.JSON {
				return jsonout.Line(c.OutOrStdout(), r)
			}
			return printCores(c.OutOrStdout(), r)
		},
	}
	stepFlags(c, &o.Step)
	c.Flags().IntSliceVar(&o.Threads, "threads", []int{2, 4, 8, 16, 32, 64}, "numbers of compute threads to compare with one")
	c.Flags().StringVar(&o.Only, "only", "", "measure only training, or only prediction")
	c.Flags().Float64Var(&run.seconds, "seconds", 2, "seconds to spend on each result, which takes at least one step")
	c.Flags().StringVar(&plot, "plot", "", "SVG or PNG file for a chart of the results")
	progress.Flag(c)
	outfile.Flag(c)
	run.commonFlags(c)
	whole.flags(c)
	help.Measurement.Add(c.Flags(), "micro-batches", "seconds", "algorithm")
	help.Common(c, "model", "batch", "threads", "data", "pretrained", "only", "plot", "output")
	return c
}

func printCores(w io.Writer, r lab.CoresResult) error {
	if _, err := fmt.Fprintf(w, "%s\n%s\n", coresConditions(r), barrierCost()); err != nil {
		return err
	}
	for _, c := range r.Curves {
		if _, err := fmt.Fprintf(w, "\nSpeed-up of %s over one thread (%.4g images/s):\n", c.Work, c.ImagesPerSec); err != nil {
			return err
		}
		if err := printPoints(w, c.Points); err != nil {
			return err
		}
	}
	return nil
}

func coresConditions(r lab.CoresResult) string {
	return fmt.Sprintf("%s, batch %d in %s, kernels %s, %s.", r.Model, r.Batch, microBatches(r.MicroBatches), r.Implementation, text.NumberOf(r.Cores, "core"))
}

func microBatches(n int) string { return fmt.Sprint(n, " micro-batch", text.If(n != 1, "es")) }

func barrierCost() string {
	return fmt.Sprintf("Estimates charge a barrier %v, and %v for each thread.", lab.BarrierBase, lab.BarrierPerThread)
}

func percent(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) }

// printPoints prints a table of points, and the losses of the last.
func printPoints(w io.Writer, points []lab.CoresPoint) error {
	rows := [][]string{{"THREADS", "MEASURED", "ESTIMATED", "BUSY THREADS", "SERIAL", "FEW TASKS", "BARRIERS", "ASSUMED TRAFFIC"}}
	for _, p := range points {
		e, measured, traffic := p.Estimated, "-", "-"
		if m := p.Measured; m != nil {
			measured = fmt.Sprintf("%.2f (%.2f to %.2f)", m.SpeedUp, m.Min, m.Max)
		}
		if e.BytesPerSecond > 0 {
			traffic = fmt.Sprintf("%.0f GB/s", e.BytesPerSecond/1e9)
		}
		rows = append(rows, []string{
			fmt.Sprint(p.Threads), measured, fmt.Sprintf("%.2f", e.SpeedUp), fmt.Sprintf("%.2f", e.Busy), percent(e.Waiting[lab.Serial]),
			percent(e.Waiting[lab.FewTasks]), fmt.Sprintf("%s (%d)", percent(e.Waiting[lab.Barriers]), e.Barriers), traffic,
		})
	}
	if err := new(layout.Table).Print(w, rows); err != nil {
		return err
	}
	last := points[len(points)-1]
	return printLosses(w, last.Threads, last.Estimated)
}

func printLosses(w io.Writer, threads int, e lab.CoresEstimate) error {
	if _, err := fmt.Fprintf(w, "\nWhere %s would wait:\n", text.NumberOf(threads, "thread")); err != nil {
		return err
	}
	rows := [][]string{{"TIME", "CAUSE", "PART", "KERNEL"}}
	for _, l := range e.Losses {
		rows = append(rows, []string{percent(l.Share), l.Cause, l.Name, l.Kernel})
	}
	return new(layout.Table).Print(w, rows)
}

func coresPicture(r lab.CoresResult) picture.Scaling {
	p := picture.Scaling{Title: "How " + r.Model + " scales with the number of threads", Unit: "threads", Lines: captions(coresConditions(r), barrierCost())}
	for _, c := range r.Curves {
		one := []picture.Point{{X: 1, Y: 1}}
		measured := picture.Series{Name: "measured", Points: one, Low: []float64{1}, High: []float64{1}}
		estimated := picture.Series{Name: "estimated from timed tasks", Points: one}
		for _, point := range c.Points {
			x := float64(point.Threads)
			estimated.Points = append(estimated.Points, picture.Point{X: x, Y: point.Estimated.SpeedUp})
			if m := point.Measured; m != nil {
				measured.Points = append(measured.Points, picture.Point{X: x, Y: m.SpeedUp})
				measured.Low, measured.High = append(measured.Low, m.Min), append(measured.High, m.Max)
			}
		}
		p.Panels = append(p.Panels, picture.Panel{Title: c.Work + ": speed-up over 1 thread", Ideal: picture.Proportional, Series: []picture.Series{estimated, measured}})
	}
	return p
}

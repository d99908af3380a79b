package benchcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/lab/scaling"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// toAccuracy is `bench scaling --to-accuracy`.
func (f *scalingOptions) toAccuracy(c *cobra.Command, args []string) error {
	if name := firstGiven(c, "batch", "micro-batches", "mode", "wire", "wire-unit", "simulate-compute"); name != "" {
		return failure.Usagef("with --to-accuracy the jobs have their own settings: leave out --%s; --set changes a job file", name)
	}
	if len(args) == 0 {
		return failure.Usagef("--to-accuracy needs jobs: name job files such as examples/lenet.yaml, or folders of runs")
	}
	g := scaling.Goal{Options: f.o, Accuracy: f.accuracy, Links: f.links, Calculate: f.calculate}
	if !c.Flags().Changed("model") {
		g.Model = ""
	}
	if !c.Flags().Changed("replicas") {
		g.Replicas = []int{3}
	}
	if err := g.Check(); err != nil {
		return failure.Usage(err)
	}
	plot, err := outfile.ClaimPicture(c, f.plot, picture.Formats, args...)
	if err == nil {
		err = g.CheckLinks()
	}
	if err != nil {
		return err
	}
	curves, err := f.curves.curves(c, args)
	if err != nil {
		return err
	}
	t, err := scaling.ToAccuracy(c.Context(), g, curves, func(e scaling.Estimate) {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "%s, %s%s: %s s an epoch\n", e.Folder, text.NumberOf(e.Workers, "worker"), text.If(e.Link != "", ", "+e.Link), text.Significant(e.EpochSeconds))
	})
	if err == nil {
		err = drawScaling(plot, timePanels(t))
	}
	if err != nil {
		return err
	}
	return f.output.Show(c, t, func(w io.Writer) error { return PrintTimes(w, t) })
}

// bases explain the figures of scaling.Estimate.
var bases = [][]string{
	{scaling.Alone, "only the arithmetic, as measured on this machine"},
	{scaling.Simulated, "real processes and traffic, but workers sleep for the measured arithmetic"},
	{scaling.Calculated, "the measured arithmetic, and the least time that the bytes need on the busiest link"},
}

const notReached = "not reached"

// PrintTimes prints the tables of `bench scaling --to-accuracy`.
func PrintTimes(w io.Writer, t scaling.Times) error {
	out := cli.Printer{To: w}
	out.Printf("time to an accuracy of %s; %s, %s a worker%s\n\n", text.Percent(t.Accuracy),
		text.NumberOf(t.Replicas, "coordinator"), text.NumberOf(t.Threads, "thread"), linkFaults(t.Delay, 100*t.Loss))
	rows := [][]string{{"RUN", "MODEL", "BATCH", "LOCAL STEPS", "WIRE", "EPOCHS", "BEST", "EPOCHS NEEDED"}}
	for _, r := range t.Runs {
		needed := cmp.Or(text.If(r.Needed > 0, fmt.Sprint(r.Needed)), notReached)
		rows = append(rows, []string{runName(t, r.Folder), r.Model, fmt.Sprint(r.Batch), fmt.Sprint(r.LocalSteps), r.Wire, fmt.Sprint(r.Epochs), text.Percent(r.Best), needed})
	}
	out.Table(layout.Table{Second: "EPOCHS"}, rows)
	out.Printf("\n")
	rows = [][]string{{"RUN", "WORKERS", "LINK", "TIME", "SPEED-UP", "BASIS", "EPOCH S", "COMPUTE MS", "OVERHEAD MS"}}
	for _, e := range t.Estimates {
		took, speedUp := notReached, "-"
		if !math.IsNaN(e.Seconds) {
			took, speedUp = text.Roughly(time.Duration(e.Seconds*float64(time.Second))), text.Significant(e.SpeedUp)
		}
		rows = append(rows, []string{
			runName(t, e.Folder), fmt.Sprint(e.Workers), linkName(e), took, speedUp, e.Basis,
			text.Significant(e.EpochSeconds), text.Significant(1000 * e.Compute), text.Significant(1000 * e.Overhead),
		})
	}
	out.Table(layout.Table{Keys: 3, Second: "EPOCH S"}, rows)
	out.Printf("\n")
	out.Pairs(slices.DeleteFunc(slices.Clone(bases), func(b []string) bool {
		return !slices.ContainsFunc(t.Estimates, func(e scaling.Estimate) bool { return e.Basis == b[0] })
	}))
	if t.Model != "" {
		out.Printf("\nThe times are those of %s, which was not trained: its epochs are assumed to be those of the runs.\n", t.Model)
	}
	return out.Err
}

// runName returns the last element of a run's folder if that tells it from the others.
func runName(t scaling.Times, folder string) string {
	name := filepath.Base(folder)
	if slices.ContainsFunc(t.Runs, func(r scaling.Training) bool { return r.Folder != folder && filepath.Base(r.Folder) == name }) {
		return folder
	}
	return name
}

func linkName(e scaling.Estimate) string {
	if e.Basis == scaling.Alone {
		return "none"
	}
	return cmp.Or(e.Link, "loopback")
}

// timePanels returns a chart for each link, with a curve for each run.
func timePanels(t scaling.Times) (panels []picture.Panel) {
	var links []scaling.Estimate // the first of each
	unit, seconds := "seconds", 1.0
	for _, e := range t.Estimates {
		if e.Basis != scaling.Alone && !slices.ContainsFunc(links, func(known scaling.Estimate) bool { return known.Link == e.Link }) {
			links = append(links, e)
		}
		if e.Seconds > 600 {
			unit, seconds = "minutes", 60
		}
	}
	if len(links) == 0 {
		links = t.Estimates[:1]
	}
	for _, link := range links {
		p := picture.Panel{Title: fmt.Sprintf("%s, %s: %s", linkName(link), link.Basis, unit)}
		for _, r := range t.Runs {
			s := picture.Series{Name: seriesName(t, r)}
			for _, e := range t.Estimates {
				if e.Folder == r.Folder && (e.Basis == scaling.Alone || e.Link == link.Link) {
					s.Points = append(s.Points, picture.Point{X: float64(e.Workers), Y: e.Seconds / seconds})
				}
			}
			p.Series = append(p.Series, s)
		}
		panels = append(panels, p)
	}
	return panels
}

func seriesName(t scaling.Times, r scaling.Training) string {
	about := []string{cmp.Or(t.Model, r.Model), fmt.Sprint("batch ", r.Batch), text.NumberOf(r.LocalSteps, "local step"), r.Wire}
	outcome := "after " + text.NumberOf(r.Needed, "epoch")
	if r.Needed == 0 {
		outcome = notReached + " in " + text.NumberOf(r.Epochs, "epoch")
	}
	return fmt.Sprintf("%s: %s %s%s", strings.Join(about, ", "), text.Percent(t.Accuracy), outcome, text.If(t.Model != "", ", assumed from "+r.Model))
}

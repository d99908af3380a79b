package benchcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/formats/picture"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// toAccuracy is `bench scaling --to-accuracy`.
func (f *scalingOptions) toAccuracy(c *cobra.Command, args []string) error {
	g := lab.Goal{ScalingOptions: f.o, Accuracy: f.accuracy, Links: f.links.Distinct(), Calculate: f.calculate}
	refused := firstGiven(c, "mode", "wire", "wire-unit", "simulate-compute")
	f.curves.sets = f.job.Overrides()
	if len(args) > 0 {
		refused = cmp.Or(f.givenJobFlag(c, append(readingFlags(), "model", "set", "job", "effort", "plan-for", "max-steps")...), refused)
		g.Model = textOf(c, "model")
	}
	if g.Model != "" { // it only replaces the network that is timed
		i := slices.Index(f.curves.sets, "model="+g.Model)
		f.curves.sets = slices.Delete(f.curves.sets, i, i+1)
	}
	switch {
	case refused != "":
		return failure.Usagef("with --to-accuracy the jobs have their own settings: leave out --%s; --set changes a job file", refused)
	case len(args)+len(f.curves.sets) == 0:
		return failure.Usagef("--to-accuracy needs jobs: name job files such as examples/lenet.yaml, or folders of runs, or a folder of images")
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
	if err := outfile.CheckKept(c, f.curves.folder); err != nil {
		return err
	}
	curves, err := f.curves.curves(c, args)
	if err != nil {
		return err
	}
	overload, err := g.Overload(c.Context())
	if err != nil {
		return err
	}
	if overload != "" {
		cli.Note(c, overload)
	}
	t, err := lab.ToAccuracy(c.Context(), g, curves, func(e lab.TimeEstimate) {
		progress.Printf(c, "%s, %s%s: %s s an epoch\n", e.Folder, text.NumberOf(e.Workers, "worker"), text.If(e.Link != "", ", "+e.Link), text.Significant(e.EpochSeconds))
	})
	if len(t.Estimates) == 0 {
		return err
	}
	return errors.Join(err, f.output.Show(c, t, func(w io.Writer) error { return PrintTimes(w, t) }), draw(plot, timesPicture(t)))
}

// bases explain the figures of lab.TimeEstimate.
var bases = [][]string{
	{lab.Alone, "only the arithmetic, as measured on this machine"},
	{lab.Simulated, "real processes and traffic, but workers sleep for the measured arithmetic"},
	{lab.Calculated, "the measured arithmetic, and the least time that the bytes need on the busiest link"},
}

const notReached = "not reached"

// PrintTimes prints the tables of `bench scaling --to-accuracy`.
func PrintTimes(w io.Writer, t lab.Times) error {
	out := cli.Printer{To: w}
	out.Printf("time to %s; %s, %s a worker%s\n\n", t.Goal(),
		text.NumberOf(t.Replicas, "coordinator"), text.NumberOf(t.Threads, "thread"), linkFaults(t.Delay, t.Loss))
	rows := [][]string{{"RUN", "MODEL", "BATCH", "LOCAL STEPS", "WIRE", "EPOCHS", "BEST", "EPOCHS NEEDED"}}
	for _, r := range t.Runs {
		needed := cmp.Or(text.If(r.Needed > 0, fmt.Sprint(r.Needed)), notReached)
		rows = append(rows, []string{runName(t, r.Folder), r.Model, fmt.Sprint(r.Batch), fmt.Sprint(r.LocalSteps), r.Wire, fmt.Sprint(r.Epochs), t.Measure().Format(r.Best), needed})
	}
	out.Table(layout.Table{Second: "EPOCHS"}, rows)
	out.Printf("\n")
	rows = [][]string{{"RUN", "WORKERS", "LINK", "TIME", "SPEED-UP", "BASIS", "LOCAL STEPS", "EPOCH S", "COMPUTE MS", "OVERHEAD MS"}}
	for _, e := range t.Estimates {
		took, speedUp := notReached, "-"
		if !math.IsNaN(e.Seconds) {
			took, speedUp = text.Roughly(time.Duration(e.Seconds*float64(time.Second))), text.Significant(e.SpeedUp)
		}
		rows = append(rows, []string{
			runName(t, e.Folder), fmt.Sprint(e.Workers), e.LinkName(), took, speedUp, e.Basis, fmt.Sprint(t.Of(e).LocalSteps),
			text.Significant(e.EpochSeconds), text.Significant(1000 * e.Compute), text.Significant(1000 * e.Overhead),
		})
	}
	out.Table(layout.Table{Keys: 3, Second: "EPOCH S"}, rows)
	out.Printf("\n")
	out.Pairs(slices.DeleteFunc(slices.Clone(bases), func(b []string) bool {
		return !slices.ContainsFunc(t.Estimates, func(e lab.TimeEstimate) bool { return e.Basis == b[0] })
	}))
	if t.Model != "" {
		out.Printf("\nThe times are those of %s, which was not trained: its epochs are assumed to be those of the runs.\n", t.Model)
	}
	out.Printf("\n%s\n", t.Verdict)
	return out.Err
}

// runName returns the last element of a run's folder if that tells it from the others.
func runName(t lab.Times, folder string) string {
	name := filepath.Base(folder)
	if slices.ContainsFunc(t.Runs, func(r lab.TrainedRun) bool { return r.Folder != folder && filepath.Base(r.Folder) == name }) {
		return folder
	}
	return name
}

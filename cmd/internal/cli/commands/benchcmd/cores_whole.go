package benchcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/formats/jsonout"
	"convoy/internal/formats/picture"
	"convoy/internal/lab"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/train"
)

// wholeRun is the part of `bench cores` that estimates a whole run of `train`.
type wholeRun struct {
	job    inputs.Job
	shared *pflag.FlagSet // the flags of `train`
	added  []string       // those of them that a step does not have
}

// wholeThreads is the default of --threads, since each number takes a whole run.
const wholeThreads = 16

func (w *wholeRun) flags(c *cobra.Command) {
	w.shared = pflag.NewFlagSet("job", pflag.ContinueOnError)
	w.shared.SortFlags = false
	w.job.Flags(w.shared)
	w.added = addMissing(c.Flags(), w.shared)
}

// wanted reports whether the command line describes a job.
func (w *wholeRun) wanted(c *cobra.Command) bool { return firstGiven(c, w.added...) != "" }

func (w *wholeRun) run(c *cobra.Command, counts []int, plot *outfile.PictureFile, output cli.Output) error {
	if name := firstGiven(c, "only", "seconds"); name != "" {
		return failure.Usagef("--%s is for a step, and --%s asks for a whole run: leave one out", name, firstGiven(c, w.added...))
	}
	if !c.Flags().Changed("threads") {
		counts = []int{wholeThreads}
	}
	var err error
	for _, name := range []string{"model", "batch", "micro-batches"} {
		if c.Flags().Changed(name) {
			err = cmp.Or(err, w.shared.Set(name, textOf(c, name)))
		}
	}
	if c.Flags().Changed("algorithm") {
		err = cmp.Or(err, w.shared.Set("set", "algorithm="+textOf(c, "algorithm")))
	}
	if err != nil {
		return failure.Usage(err)
	}
	file, err := w.job.Read()
	if err != nil {
		return err
	}
	opener := inputs.Opener(c, nil)
	r, err := lab.CoresOfWholeRun(c.Context(), counts, func(dir string) (model, digest string, err error) {
		progress.Printf(c, "training on one core, with the tasks of %s\n", text.NumberOf(threads.Cores(), "thread"))
		result, err := train.Run(c.Context(), file, train.Options{
			Dir: filepath.Join(dir, "run"), PhotoCache: filepath.Join(dir, "photos"), FeatureCache: filepath.Join(dir, "features"),
			Fetch: opener.Fetch, Cluster: opener.Cluster,
		})
		if err != nil {
			return "", "", err
		}
		return result.Model, result.Digest, nil
	})
	if errors.Is(err, lab.ErrNoWhole) {
		return failure.Usage(err)
	} else if err != nil {
		return err
	}
	if err := draw(plot, wholePicture(r)); err != nil {
		return err
	}
	if output == cli.JSON {
		return jsonout.Line(c.OutOrStdout(), r)
	}
	return printWhole(c.OutOrStdout(), r)
}

func wholeConditions(r lab.WholeResult) string {
	return fmt.Sprintf("A whole run of %s with empty caches, kernels %s.", r.Model, r.Implementation)
}

func printWhole(w io.Writer, r lab.WholeResult) error {
	seconds := func(s float64) string { return fmt.Sprintf("%.2f s", s) }
	rows := [][]string{{"THREADS", "ESTIMATED TIME", "SPEED-UP", "BUSY THREADS", "OUTSIDE TASKS", "IDLE"}}
	for _, p := range r.Points {
		e := p.Estimated
		rows = append(rows, []string{fmt.Sprint(p.Threads), seconds(p.Seconds), fmt.Sprintf("%.2f", e.SpeedUp), fmt.Sprintf("%.2f", e.Busy), seconds(p.Serial), seconds(p.Idle)})
	}
	last := r.Points[len(r.Points)-1]
	parts := [][]string{{"TIME", "FUNCTION"}}
	for _, p := range last.SerialParts {
		parts = append(parts, []string{seconds(p.Seconds), p.Name})
	}
	table := func(title string, rows [][]string) error {
		_, err := fmt.Fprintln(w, title)
		return cmp.Or(err, new(layout.Table).Print(w, rows))
	}
	return cmp.Or(
		table(fmt.Sprintf("%s\nDigest %s.\n%s\nAll time in which no task runs counts as serial.\n", wholeConditions(r), r.Digest, barrierCost()), rows),
		printLosses(w, last.Threads, last.Estimated), table("\nThe largest parts that are not tasks, background work included:", parts))
}

func wholePicture(r lab.WholeResult) picture.Scaling {
	estimated := picture.Series{Name: "estimated from timed tasks"}
	for _, p := range r.Points {
		estimated.Points = append(estimated.Points, picture.Point{X: float64(p.Threads), Y: p.Estimated.SpeedUp})
	}
	return picture.Scaling{
		Title: "How a whole run scales with the number of threads", Unit: "threads", Lines: captions(wholeConditions(r), barrierCost()),
		Panels: []picture.Panel{{Title: "speed-up over 1 thread", Ideal: picture.Proportional, Series: []picture.Series{estimated}}},
	}
}

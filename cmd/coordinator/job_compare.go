package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/jobs/query"
	"convoy/internal/text"
	"convoy/job"
)

// drawnWidth is the number of characters of a name or a setting in the picture.
const drawnWidth = 32

func jobCompareCommand(r *remote) *cobra.Command {
	var o output
	var out string
	c := &cobra.Command{
		Use:   "compare JOB|SWEEP|RUN...",
		Short: "Compare the settings, results and curves of jobs or runs",
		Long: `Prints the settings that differ between jobs, their best epochs and the results
of their last ones. --out also draws them, with the curves by epoch, in one
picture. JOB is a cluster's job, and the id of a SWEEP stands for its trials. RUN
is the folder of a run, or one with several runs in it. They may be mixed, and
may still be training.`,
		Example: "  coordinator job compare runs/lenet-1 runs/lenet-2 lenet-relu-k3v9qa\n  coordinator job compare runs --out runs.png",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := claimPicture(c, out, picture.Formats)
			if err != nil {
				return err
			}
			jobs, err := readComparison(c, r, args)
			if err == nil && file != nil {
				err = jobs.draw(c, file)
			}
			switch {
			case err != nil:
				return err
			case o == jsonOutput:
				return writeJSON(c.OutOrStdout(), jobs.json())
			}
			return jobs.print(c.OutOrStdout())
		},
	}
	c.Flags().StringVar(&out, "out", "", "`file` to draw into, SVG or PNG")
	outfile.Flag(c)
	o.flag(c)
	return c
}

// comparison has at least one job.
type comparison []outcome

func readComparison(c *cobra.Command, r *remote, names []string) (jobs comparison, err error) {
	for _, name := range names {
		found, err := outcomesOf(c, r, name)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, cli.Usagef("%s has no runs: name a folder that `coordinator train` made", cli.Quote(name))
		}
		jobs = append(jobs, found...)
	}
	sets := map[string]bool{}
	for _, o := range jobs {
		if o.status.Best == nil { // it keeps no best checkpoint
			o.status.Best = o.bestBy(job.MetricAccuracy)
		}
		if recipe, err := job.ParseRecipe([]byte(o.status.Recipe)); err == nil {
			sets[recipe.Data.Manifest] = true
		}
	}
	if len(sets) > 1 {
		note(c, "the data sets of these jobs differ, so their results may not be comparable")
	}
	return jobs, nil
}

// outcomesOf reads the runs in a folder, or a cluster's jobs if there is no such folder.
func outcomesOf(c *cobra.Command, r *remote, name string) (found []outcome, err error) {
	if onDisk(name) {
		return readRuns(c, name)
	}
	err = r.with(func(cl *client.Client) error {
		jobs, err := jobOrTrials(c.Context(), cl, name)
		if err != nil {
			return err
		}
		for _, s := range jobs {
			h, err := historyOf(c.Context(), cl, s)
			if err != nil {
				return err
			}
			found = append(found, outcome{status: s, epochs: h.json()})
		}
		return nil
	})
	return found, err
}

// jobOrTrials returns the trials of the sweep with this ID, or else the job that name means.
func jobOrTrials(ctx context.Context, cl *client.Client, name string) (jobs []*api.JobStatus, err error) {
	if query.Literal(name) {
		jobs, _, err = cl.Search(ctx, client.Query{Where: []string{"sweep=" + name}})
	}
	if err != nil || len(jobs) > 0 {
		return jobs, err
	}
	s, err := cl.Status(ctx, name)
	return []*api.JobStatus{s}, err
}

func (jobs comparison) settings(width int) (columns []column) {
	all := statusesIn(jobs)
	for _, k := range query.Differing(all) {
		columns = append(columns, columnOf(k.Name, all, k.Show).abridged(width))
	}
	return columns
}

// result returns a column that is empty for jobs without a whole epoch.
func (jobs comparison) result(heading string, cell func(outcome) string) column {
	return columnOf(heading, jobs, func(o outcome) string {
		if len(o.epochs) == 0 {
			return ""
		}
		return cell(o)
	})
}

// headline returns the results that both the table and the picture have.
func (jobs comparison) headline() []column {
	return []column{
		jobs.result("best epoch", func(o outcome) string { return fmt.Sprint(o.status.Best.Epoch) }),
		jobs.result("best accuracy", func(o outcome) string { return text.Percent(o.status.Best.TestAccuracy) }),
		jobs.result("its test loss", func(o outcome) string { return text.Loss(o.status.Best.TestLoss) }),
		jobs.result("last epoch", func(o outcome) string { return text.Of(uint32(o.last().Epoch), o.status.Epochs) }),
		jobs.result("last accuracy", func(o outcome) string { return text.Percent(o.last().TestAccuracy) }),
	}
}

// print prints the jobs side by side, so each of the columns becomes a line.
func (jobs comparison) print(w io.Writer) error {
	all := statusesIn(jobs)
	lines := slices.Concat([]column{columnOf("job", all, (*api.JobStatus).GetJob)}, jobs.settings(cellRoom(w)), jobs.headline(), []column{
		jobs.result("last test loss", func(o outcome) string { return text.Loss(o.last().TestLoss) }),
		jobs.result("last train loss", func(o outcome) string { return text.Loss(o.last().TrainLoss) }),
		jobs.result("seconds", func(o outcome) string { return fmt.Sprintf("%.1f", o.seconds()) }),
		columnOf("phase", all, func(s *api.JobStatus) string { return text.Phase(s.Phase) }),
		columnOf("tags", all, tagsOf).abridged(cellRoom(w)),
		columnOf("notes", all, (*api.JobStatus).GetNotes).abridged(cellRoom(w)),
	})
	var rows [][]string
	for _, line := range lines {
		if line.hasOther("") {
			rows = append(rows, line)
		}
	}
	return sideBySide(w, rows)
}

func (jobs comparison) draw(c *cobra.Command, file *pictureFile) error {
	names := columnOf("", statusesIn(jobs), (*api.JobStatus).GetJob).abridged(drawnWidth)
	runs := make([]picture.Compared, len(jobs))
	for i, o := range jobs {
		runs[i] = picture.Compared{Name: names[i+1], Best: int(o.status.Best.GetEpoch())}
		for _, e := range o.epochs {
			runs[i].Epochs = append(runs[i].Epochs, picture.Epoch{Number: e.Epoch, TrainLoss: e.TrainLoss, TestLoss: e.TestLoss, Accuracy: e.TestAccuracy})
		}
	}
	var columns [][]string
	for _, more := range append(jobs.headline(), jobs.settings(drawnWidth)...) {
		columns = append(columns, more)
	}
	content, err := picture.Comparison(runs, columns, file.format)
	if err != nil {
		return cli.Usage(err)
	}
	if err := file.Write(content); err != nil {
		return err
	}
	note(c, "drawn into "+file.Path)
	return nil
}

// comparedJSON is one job as `job compare -o json` prints it.
type comparedJSON struct {
	statusJSON
	Settings map[string]any `json:"settings"` // those that differ; nil if the job has none
	History  []epochJSON    `json:"history"`
}

func (jobs comparison) json() (list []comparedJSON) {
	keys := query.Differing(statusesIn(jobs))
	for _, o := range jobs {
		j := comparedJSON{statusOf(o.status), map[string]any{}, o.epochs}
		for _, k := range keys {
			j.Settings[k.Name] = settingJSON(k.Show(o.status))
		}
		list = append(list, j)
	}
	return list
}

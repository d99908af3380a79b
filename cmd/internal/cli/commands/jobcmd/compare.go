package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/picture"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// drawnWidth is the number of characters of a name or a setting in the picture.
const drawnWidth = 32

func compareCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	c := &cobra.Command{
		Use:   "compare JOB|SWEEP|RUN...",
		Short: "Compare the settings, results and curves of jobs or runs",
		Long: `Prints the settings that differ between jobs, the pooled results of their folds,
their best epochs and the results of their last ones. --out also draws them,
with the curves by epoch, in one picture. JOB is a cluster's job, and SWEEP
selects all trials of a sweep. RUN is the folder of a run, or one with several
runs in it. They may be mixed, and may still be training.

Use ` + "`coordinator model compare`" + ` to test whether one model is better on the same
images, and ` + "`coordinator job diff`" + ` to find the step at which two runs diverge.`,
		Example: "  coordinator job compare runs/lenet-1 runs/lenet-2 lenet-relu-k3v9qa\n  coordinator job compare runs -o runs.png",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := outfile.ClaimPicture(c, out.Path, picture.Formats)
			if err != nil {
				return err
			}
			jobs, err := readComparison(c, r, args)
			if err == nil && file != nil {
				err = jobs.draw(c, file)
			}
			if err != nil {
				return err
			}
			return out.Show(c, jobs.json(), jobs.print)
		},
	}
	out.Flag(c, "SVG or PNG file to write")
	outfile.Flag(c)
	return c
}

// comparison has at least one job.
type comparison []compared

type compared struct {
	Status *api.JobStatus
	Epochs []runs.EpochJSON
}

func (o compared) Last() runs.EpochJSON { return o.Epochs[len(o.Epochs)-1] }

// deciding returns the rates of the split by which the job compares its epochs.
func (o compared) deciding(rates cautions.SplitRates) *cautions.BinaryRates {
	if o.Status.Validation != nil {
		return rates.ValidationRates
	}
	return rates.TestRates
}

// leading returns the job's leading metric, also before its first evaluation.
func (o compared) leading() string {
	if best := o.Status.Best; best != nil {
		return best.Deciding().Leading()
	}
	d := runs.DataOf(o.Status)
	return d.Kind().Leading(d.Classes)
}

func (jobs comparison) statuses() []*api.JobStatus {
	return lists.Map(jobs, func(o compared) *api.JobStatus { return o.Status })
}

func readComparison(c *cobra.Command, r *remote.Flags, names []string) (jobs comparison, err error) {
	err = r.WithFinder(c, func(f *runs.Finder) error {
		var readers []runs.Reader
		for _, name := range names {
			found, err := f.Runs(c.Context(), name)
			if err != nil {
				return err
			}
			if len(found) == 0 {
				return failure.Usagef("%s has no runs: name a folder that `coordinator train` made", platform.Quote(name))
			}
			for _, l := range found {
				epochs, err := l.Run.History(c.Context())
				if err != nil {
					return err
				}
				o := compared{proto.CloneOf(l.Status), epochs}
				if o.Status.Best == nil && len(epochs) > 0 { // it keeps no best checkpoint
					o.Status.Best = runs.Best(o.Status, epochs, o.Last().Deciding().Leading())
				}
				o.Status = runs.WithRateCounts(c.Context(), l.Run.Reader(), o.Status)
				jobs, readers = append(jobs, o), append(readers, l.Run.Reader())
			}
		}
		identified := runs.WithExampleDigests(c.Context(), jobs.statuses(), func(i int) runs.Reader { return readers[i] })
		if note := runs.DataDiffers(identified); note != "" {
			cli.Note(c, note)
		}
		return nil
	})
	return jobs, err
}

func (jobs comparison) settings(width int) []column {
	all := jobs.statuses()
	return lists.Map(query.Differing(all), func(k query.Key) column { return columnOf(k.Name, all, k.Show).abridged(width) })
}

// result returns a column that is empty for jobs without a whole epoch.
func (jobs comparison) result(heading string, cell func(compared) string) column {
	return columnOf(heading, jobs, func(o compared) string {
		if len(o.Epochs) == 0 {
			return ""
		}
		return cell(o)
	})
}

// evaluated is result for a figure that a job without test examples lacks.
func (jobs comparison) evaluated(heading string, cell func(compared) string) column {
	return jobs.result(heading, func(o compared) string {
		if o.Status.Best == nil {
			return ""
		}
		return cell(o)
	})
}

// headline returns the results that both the table and the picture have.
func (jobs comparison) headline() []column {
	split := text.If(jobs.split() != api.SplitOf(nil), jobs.split()+" ")
	var deciding []string
	for _, o := range jobs {
		deciding = append(deciding, runs.DecidingMetrics(o.Status.JobFile)...)
	}
	each := func(prefix string, rates func(compared) *cautions.BinaryRates, of func(compared) *api.Scores) []column {
		columns := jobs.rates(prefix, rates)
		for _, metric := range apitext.Shown(deciding, jobs.lastScores()...) {
			columns = append(columns, jobs.evaluated(prefix+apitext.Words(metric), func(o compared) string { return metricCell(of(o), metric) }))
		}
		return columns
	}
	best := func(o compared) *api.Scores { return o.Status.Best.Deciding() }
	columns := slices.Concat(
		[]column{jobs.evaluated("best epoch", func(o compared) string { return fmt.Sprint(o.Status.Best.Epoch) })},
		each("best "+split, func(o compared) *cautions.BinaryRates { return o.deciding(cautions.BestRatesOf(o.Status)) }, best),
		[]column{
			jobs.evaluated("its "+jobs.split()+" loss", func(o compared) string { return text.Loss(best(o).Loss) }),
			jobs.result("last epoch", func(o compared) string { return text.Of(uint32(o.Last().Epoch), o.Status.Epochs) }),
		},
		each("last "+split, func(o compared) *cautions.BinaryRates { return o.deciding(cautions.RatesOf(o.Status)) },
			func(o compared) *api.Scores { return o.Last().Deciding() }))
	if split != "" {
		columns = append(columns, each("last test ", func(o compared) *cautions.BinaryRates { return cautions.RatesOf(o.Status).TestRates },
			func(o compared) *api.Scores { return o.Status.Test() })...)
	}
	return append(jobs.pooled(), columns...)
}

// rates returns the columns of the sensitivity and the specificity, and none if no job has them.
func (jobs comparison) rates(prefix string, of func(compared) *cautions.BinaryRates) (columns []column) {
	for _, name := range cautions.RateNames {
		cells := func(heading string, cell func(cautions.Rate) string) column {
			return columnOf(heading, jobs, func(o compared) string {
				rate := lists.Find(of(o).Each(), func(r cautions.Rate) bool { return r.Name == name })
				return text.If(rate.Examples > 0, cell(rate))
			})
		}
		if estimates := cells(prefix+name, cautions.Rate.Estimate); estimates.hasOther("") {
			columns = append(columns, estimates, cells("  of", cautions.Rate.Sample))
		}
	}
	return columns
}

// metricCell marks an error that is averaged over targets, whose units may differ.
func metricCell(s *api.Scores, metric string) string {
	cell, averaged := apitext.Metric(s, metric), len(s.GetMeasured().GetTargets()) > 1 && metric != s.Leading()
	return cell + text.If(cell != "" && averaged, " (mean of the targets)")
}

// pooled returns the results of the jobs' folds, or nil if no job has one.
func (jobs comparison) pooled() (columns []column) {
	all := jobs.statuses()
	scores := lists.Where(lists.Map(all, (*api.JobStatus).Pooled), func(s *api.Scores) bool { return s != nil })
	if len(scores) == 0 {
		return nil
	}
	columns = jobs.rates("pooled ", func(o compared) *cautions.BinaryRates { return cautions.RatesOf(o.Status).PooledRates })
	for _, metric := range apitext.Shown([]string{job.MetricAccuracy}, scores...) {
		columns = append(columns, columnOf("pooled "+apitext.Words(metric), all, func(s *api.JobStatus) string { return metricCell(s.Pooled(), metric) }))
		interval := columnOf("its 95 % interval", all, func(s *api.JobStatus) string {
			v := s.GetCrossValidation()
			return text.If(v.GetLow() < v.GetHigh() && apitext.Bounded(s.Pooled()) == metric, apitext.Interval(metric, v.GetLow(), v.GetHigh()))
		})
		if interval.hasOther("") {
			columns = append(columns, interval)
		}
	}
	return columns
}

// lastScores returns the figures of the jobs' last epochs, nil for a job that evaluates nothing.
func (jobs comparison) lastScores() (all []*api.Scores) {
	for _, o := range jobs {
		if len(o.Epochs) > 0 {
			all = append(all, cmp.Or(o.Last().Validation(), o.Last().Test()))
		}
	}
	return all
}

// split names the examples by which the jobs compare their epochs.
func (jobs comparison) split() string {
	return api.SplitOfAll(jobs, func(o compared) bool { return runs.DataOf(o.Status).ValidationExamples > 0 })
}

// print prints the jobs side by side, so each of the columns becomes a line.
func (jobs comparison) print(w io.Writer) error {
	all := jobs.statuses()
	lines := slices.Concat([]column{columnOf("job", all, (*api.JobStatus).GetJob)}, jobs.settings(cli.CellRoom(w)), jobs.headline(), []column{
		jobs.result("last test loss", func(o compared) string { return text.If(o.Last().Test() != nil, text.Loss(o.Last().Test().GetLoss())) }),
		jobs.result("last train loss", func(o compared) string { return text.Loss(o.Last().TrainLoss) }),
		jobs.result("seconds", func(o compared) string { return fmt.Sprintf("%.1f", runs.Seconds(o.Epochs)) }),
		columnOf("phase", all, func(s *api.JobStatus) string { return s.Phase.Name() }),
		columnOf("tags", all, tagsOf).abridged(cli.CellRoom(w)),
		columnOf("notes", all, (*api.JobStatus).GetNotes).abridged(cli.CellRoom(w)),
	})
	var rows [][]string
	for _, line := range lines {
		if line.hasOther("") {
			rows = append(rows, line)
		}
	}
	out := cli.Printer{To: w, Err: cli.SideBySide(w, rows)}
	out.Printf("%s", cautions.Remarks("", cautions.OfJobs(all...)))
	return out.Err
}

func (jobs comparison) draw(c *cobra.Command, file *outfile.PictureFile) error {
	names := columnOf("", jobs.statuses(), (*api.JobStatus).GetJob).abridged(drawnWidth)
	runs := make([]picture.Compared, len(jobs))
	for i, o := range jobs {
		runs[i] = picture.Compared{Name: names[i+1], Best: int(o.Status.Best.GetEpoch()), Stages: stagesOf([]byte(o.Status.Recipe)), Untested: o.Status.Best == nil}
		runs[i].Metric = o.leading()
		for _, e := range o.Epochs {
			leading, _ := e.Deciding().Metric(runs[i].Metric)
			runs[i].Epochs = append(runs[i].Epochs, picture.Epoch{Number: e.Epoch, TrainLoss: e.TrainLoss, Loss: e.Deciding().Loss, Score: leading})
		}
	}
	var columns [][]string
	for _, more := range append(jobs.headline(), jobs.settings(drawnWidth)...) {
		columns = append(columns, more)
	}
	content, err := picture.Comparison(runs, columns, jobs.split(), file.Format)
	if err != nil {
		return failure.Usage(err)
	}
	if err := file.Write(content); err != nil {
		return err
	}
	cli.Note(c, "drawn into "+file.Path)
	return nil
}

// ComparedJSON is one job as `job compare -o json` prints it.
type ComparedJSON struct {
	runs.StatusJSON
	Settings map[string]any   `json:"settings"` // those that differ; nil if the job has none
	History  []runs.EpochJSON `json:"history"`
}

func (jobs comparison) json() (list []ComparedJSON) {
	keys := query.Differing(jobs.statuses())
	for _, o := range jobs {
		j := ComparedJSON{runs.StatusOf(o.Status), map[string]any{}, o.Epochs}
		for _, k := range keys {
			j.Settings[k.Name] = runs.SettingJSON(k.Show(o.Status))
		}
		list = append(list, j)
	}
	return list
}

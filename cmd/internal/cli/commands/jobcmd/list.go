package jobcmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// terminalJobs is how many jobs a terminal gets without --limit.
const terminalJobs = 50

type listFlags struct {
	query         client.Query
	tags, columns []string
	output        cli.Output
}

func listCommand(r *remote.Flags) *cobra.Command {
	var f listFlags
	c := &cobra.Command{
		Use:   "list [SWEEP|RUN...]",
		Short: "List, filter and sort jobs or runs",
		Long: `Lists the jobs of the cluster, the trials of sweeps, or the runs in and below
folders. They are in the order of submission, with the settings that differ. The
table has one row for a cross-validation. The jobs of its folds appear in JSON,
and with a condition on job or name.

A condition is a key, one of = != < <= > >= ~ (contains), and a value. * stands
for any text, and | separates alternatives. A key is a job file key, such as
optimizer.lr, or one of: job, owner, sweep, tag, phase, step, epoch, accuracy,
top5, train_loss, epoch_train_loss, test_accuracy, test_loss,
validation_accuracy, validation_loss, pooled_accuracy, best_accuracy, best_loss,
best_epoch, submitted, started, ended, age, duration, images_per_second, digest,
recipe_hash. The key text searches the ID, name, phase, owner, tags and
settings, as in text~resnet.

accuracy and top5 are measured on the test split. For a job without one,
accuracy is that of its folds or its validation split. The best_ keys use the
validation split, or the test split if there is none. The metrics
balanced_accuracy, macro_f1, micro_f1, mean_average_precision, mae, rmse and r2
are keys like accuracy, and also take the prefixes test_, validation_, pooled_
and best_.`,
		Example: `  coordinator job list --addr 10.0.0.5:7070
  coordinator job list --where "optimizer.lr<=0.05" --sort -accuracy --limit 10
  coordinator job list runs --tag baseline --where "age<7d"`,
		RunE: func(c *cobra.Command, names []string) error { return f.list(c, r, names) },
	}
	c.Flags().StringArrayVar(&f.query.Where, "where", nil, "list only jobs that meet this `condition`; may be repeated")
	c.Flags().StringSliceVar(&f.tags, "tag", nil, "list only jobs with all of these `tags`")
	c.Flags().StringSliceVar(&f.query.Sort, "sort", nil, "sort by these `keys`; -accuracy puts the highest first")
	c.Flags().IntVar(&f.query.Limit, "limit", 0, fmt.Sprintf("list only the newest `n` jobs, or the first with --sort; 0 means all (default all, but %d as text on a terminal)", terminalJobs))
	c.Flags().StringSliceVar(&f.columns, "columns", nil, "show these `keys` instead of the settings that differ")
	f.output.Flag(c)
	help.Common(c, "where", "tag", "sort", "limit", "columns", "addr", "output")
	return c
}

func (f listFlags) list(c *cobra.Command, r *remote.Flags, names []string) error {
	q, w := f.query, c.OutOrStdout()
	if q.Limit < 0 {
		return failure.Usagef("--limit %d: want a number of jobs, or 0 for all", q.Limit)
	}
	for _, tag := range f.tags {
		q.Where = append(q.Where, "tag="+tag)
	}
	named, err := namedKeys(q, f.columns)
	if err != nil {
		return failure.Usage(err)
	}
	if f.output != cli.JSON && !c.Flags().Changed("limit") && layout.IsTerminal(w) {
		q.Limit = terminalJobs
	}
	q.WithoutFolds = f.output != cli.JSON && !namesJobs(q.Where)
	newest := q.Limit > 0 && len(q.Sort) == 0
	if newest {
		q.Sort = []string{query.NewestFirst}
	}
	jobs, total, err := searchJobs(c, r, names, q)
	if newest {
		slices.Reverse(jobs)
	}
	switch {
	case err != nil:
	case f.output == cli.JSON:
		err = writeStatuses(w, jobs)
	case len(jobs) > 0:
		err = printJobs(c, jobs, named, len(f.columns) == 0)
		noteCoverage(c, jobs)
		if total > len(jobs) {
			cli.Note(c, fmt.Sprintf("these are %d of %d jobs: --limit N shows more, --limit 0 all", len(jobs), total))
		}
	case len(q.Where) > 0:
		_, err = fmt.Fprintln(w, "no job meets the conditions")
	case len(names) > 0:
		_, err = fmt.Fprintln(w, "no runs there: `coordinator train` makes one")
	default:
		_, err = fmt.Fprintln(w, "no jobs yet: submit one with `coordinator job submit FILE`")
	}
	return err
}

// namedKeys checks a query and returns the keys that it and --columns name.
func namedKeys(q client.Query, columns []string) (keys []query.Key, err error) {
	parsed, err := query.Parse(q.Where, q.Sort, time.Now())
	if err != nil {
		return nil, err
	}
	for _, name := range columns {
		key, err := query.Lookup(name)
		if err != nil {
			return nil, fmt.Errorf("--columns: %w", err)
		}
		keys = append(keys, key)
	}
	return append(keys, parsed.Keys()...), nil
}

// namesJobs reports whether valid conditions choose jobs by their IDs or names.
func namesJobs(where []string) bool {
	keys, _ := namedKeys(client.Query{Where: where}, nil)
	return slices.ContainsFunc(keys, func(k query.Key) bool { return k.Name == "job" || k.Name == "name" })
}

// searchJobs searches the runs that names mean or, without names, the cluster's jobs.
func searchJobs(c *cobra.Command, r *remote.Flags, names []string, q client.Query) (jobs []*api.JobStatus, total int, err error) {
	if len(names) > 0 {
		err = r.WithFinder(c, func(f *runs.Finder) error {
			found, err := f.Runs(c.Context(), names...)
			if err == nil {
				jobs, total, err = q.Among(runs.Statuses(found))
			}
			return err
		})
		return jobs, total, err
	}
	err = r.With(func(cl *client.Client) (err error) {
		jobs, total, err = cl.Search(c.Context(), q)
		return err
	})
	return jobs, total, orRunsHere(err, "job", "list", "runs")
}

// orRunsHere adds a command to the error of a missing cluster, if `train` has made runs here.
func orRunsHere(err error, command ...string) error {
	if errors.As(err, new(*client.UnreachableError)) && runs.IsFolder("runs") {
		return fmt.Errorf("%w; `%s` lists the runs of `train` here", err, platform.Coordinator(command...))
	}
	return err
}

// writeStatuses encodes one job at a time.
func writeStatuses(w io.Writer, jobs []*api.JobStatus) error {
	if len(jobs) == 0 {
		return cli.WriteJSON(w, []runs.StatusJSON{})
	}
	out := bufio.NewWriter(layout.Raw(w))
	list := cli.JSONList{To: out}
	for _, s := range jobs {
		if err := list.Add(runs.StatusOf(s)); err != nil {
			return err
		}
	}
	return cmp.Or(list.End(), out.Flush())
}

// noteCoverage names the jobs whose figures cover less, or other images, than a list suggests.
func noteCoverage(c *cobra.Command, jobs []*api.JobStatus) {
	var ids []string
	for _, s := range jobs {
		if slices.ContainsFunc(cautions.OfJobs(s), cautions.Caution.IsAboutCoverage) {
			ids = append(ids, s.Job)
		}
	}
	if ids != nil {
		cli.Note(c, printable.Text(fmt.Sprintf("the figures of %s leave out classes or images, or may be optimistic: `%s` says why",
			lists.First(ids, 3), platform.Coordinator("job", "status", platform.Operand(ids[0])))))
	}
}

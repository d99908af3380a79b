package jobcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

func jobSweepCommand(r *remote.Flags) *cobra.Command {
	var f jobFlags
	c := &cobra.Command{
		Use:   "sweep FILE [FOLDER]",
		Short: "Run a hyperparameter search",
		Long: `Submits a sweep (grid search, random search or successive halving) and prints
its id. FILE is a job file with one more section:

  sweep:
    method: halving   # or grid, or random
    trials: 27        # random draws; without it, all combinations
    parameters:
      optimizer.lr: {min: 0.001, max: 1, log: true}
      batch: [32, 64, 128]

FOLDER replaces the file's data set, as the argument of ` + "`job submit`" + ` does.
Each trial is a job. The table and the winner depend only on the file and the
data. Without a cluster, use ` + "`coordinator train --sweep FILE`" + `.`,
		Example: `  coordinator job sweep examples/sweep.yaml --watch
  coordinator job sweep examples/sweep.yaml --set sweep.trials=9 --dry-run`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 2 && args[1] != "" {
				return f.job.TakeData(args[1])
			}
			return cli.One("a sweep file such as examples/sweep.yaml")(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			f.sweep = args[0]
			return f.runSweep(c, r)
		},
	}
	f.job.Settings.Flags(c.Flags())
	explainFlagsOfTrain(c)
	f.attach(c, "check and print the trials, and submit nothing", "follow the sweep until it ends")
	help.Common(c, "watch", "dry-run", "set", "addr")
	help.AddCommands(c, "", jobSweepListCommand(r), sweepStatusCommand(r), sweepWatchCommand(r), sweepCancelCommand(r))
	return c
}

// runSweep serves `job sweep` and `job submit --sweep`.
func (f *jobFlags) runSweep(c *cobra.Command, r *remote.Flags) error {
	if c.Flags().Changed("image-list") {
		return failure.Usagef("--image-list describes the images of one job: leave it out of a sweep")
	}
	file, err := f.job.ReadSweep(f.sweep)
	if err != nil {
		return err
	}
	d, err := f.claimOut(c, f.sweep, file.Trials[0].File)
	if err != nil {
		return err
	}
	sweep, err := f.opener(c, r).Sweep(c.Context(), file)
	defer f.notes.Close()
	if err != nil {
		return err
	}
	f.notes.Print(allNotes)
	if f.dryRun {
		return inputs.PrintSweepDryRun(c.OutOrStdout(), f.output, sweep)
	}
	return r.WithProgress(c, func(cl *client.Client) error {
		s, err := cl.SubmitSweep(c.Context(), sweep.Submission(strings.ToLower(rand.Text()), cli.UserName()))
		if err != nil {
			return err
		}
		if err := f.showSweep(c, r, cl, sweep, s); err != nil || d == nil {
			return err
		}
		if s, err = cl.Sweep(c.Context(), s.GetSweep()); err != nil {
			return err
		}
		winner := s.GetWinner() - 1 // without a winner, showSweep has failed
		d.job = sweep.Jobs[winner]
		return d.deliver(c, cl, s.GetTrials()[winner].GetJob())
	})
}

// showSweep reports on a sweep that was just submitted, and follows it if that is wanted.
func (f *submitFlags) showSweep(c *cobra.Command, r *remote.Flags, cl *client.Client, sweep prepare.Sweep, s *api.SweepRecord) error {
	if !f.watching {
		f.foresee(sweep.Jobs[0])
	}
	switch {
	case f.watching:
		return watchSweep(c, r, cl, s, f.output, &f.reporters)
	case f.output == cli.JSON:
		return printSweep(c, cl, f.output, s)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetSweep()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.ErrOrStderr(), "follow it with `%s`\n", result{id: s.GetSweep(), sweep: true}.watchCommand(c))
	return err
}

const aSweep = "a sweep's id from `coordinator job sweep list`"

// sweepReader makes c call do with the sweep that its argument means.
func sweepReader(c *cobra.Command, r *remote.Flags, do func(runs.Reader, *api.SweepRecord) error) *cobra.Command {
	c.Example = fmt.Sprintf("  coordinator job sweep %s lenet-relu-k3v9qa\n  coordinator job sweep %[1]s runs/lenet-relu-1", c.Name())
	c.Args = cli.One(aSweep + ", or its folder")
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.WithFinder(c, func(f *runs.Finder) error {
			from, s, err := f.Sweep(c.Context(), args[0])
			if err != nil {
				return err
			}
			return do(from, s)
		})
	}
	return c
}

func sweepStatusCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "status SWEEP|RUN",
		Short: "Show a sweep's table and winner",
		Long:  "Shows the settings and the result of each trial. RUN is the folder of a sweep.",
	}
	o.Flag(c)
	return sweepReader(c, r, func(from runs.Reader, s *api.SweepRecord) error { return printSweep(c, from, o, s) })
}

func printSweep(c *cobra.Command, from runs.Reader, o cli.Output, s *api.SweepRecord) error {
	winner := runs.WinnerOf(c.Context(), from, s)
	return follow.PrintSweep(c.OutOrStdout(), o, s, cautions.RatesOf(winner), cautions.OfSweep(s, winner))
}

func sweepWatchCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	c := &cobra.Command{
		Use:   "watch SWEEP|RUN",
		Short: "Follow a sweep until it ends",
		Long: `Shows new results on stderr, then the table of trials. Exit code 1 means that
the sweep has no winner. RUN is the folder of a sweep.`,
	}
	o.Flag(c)
	progress.Flag(c)
	x.Attach(sweepReader(c, r, func(from runs.Reader, s *api.SweepRecord) error { return watchSweep(c, r, from, s, o, &x) }))
	return c
}

func sweepCancelCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:     "cancel SWEEP",
		Short:   "Cancel a sweep",
		Long:    "Cancels the trials that have not ended, and shows the table. Checkpoints stay.",
		Example: "  coordinator job sweep cancel lenet-relu-k3v9qa",
		Args:    cli.One(aSweep),
		RunE: func(c *cobra.Command, args []string) error {
			return changeCluster(r, args, func(cl *client.Client) error {
				s, err := cl.CancelSweep(c.Context(), args[0])
				if err != nil {
					return err
				}
				return printSweep(c, cl, o, s)
			})
		},
	})
}

// watchSweep shows a sweep's progress until it ends, and then its table.
func watchSweep(c *cobra.Command, r *remote.Flags, from runs.Reader, s *api.SweepRecord, o cli.Output, x *follow.Reporters) error {
	if _, err := fmt.Fprintln(c.ErrOrStderr(), printable.Text(follow.SweepLine(s))); err != nil {
		return err
	}
	if cl, ok := from.(*client.Client); ok && !s.GetEnded() {
		if fleet, err := cl.Cluster(c.Context()); err == nil && !slices.ContainsFunc(fleet.GetWorkers(), apitext.InService) {
			cli.Note(c, "the cluster has no worker in service: the trials wait until there is one")
		}
	}
	defer x.FollowTrials(c.Context(), from, s)()
	shown := follow.NewTrials(c, s)
	done := r.Showing(shown)
	s, err := runs.WatchTrials(c.Context(), from, s, shown.Evaluated, shown.Ended)
	done()
	_ = shown.Close() // the table follows in any case
	if err != nil {
		return result{id: s.GetSweep(), sweep: true}.unfinished(c, err)
	}
	return errors.Join(printSweep(c, from, o, s), runs.SweepEnding(s))
}

func jobSweepListCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var limit int
	c := &cobra.Command{
		Use:     "list [SWEEP|RUN...]",
		Short:   "List the sweeps",
		Long:    "Lists the sweeps of the cluster, or those in and below folders, the newest first.",
		Example: "  coordinator job sweep list --limit 5\n  coordinator job sweep list runs",
		RunE: func(c *cobra.Command, names []string) error {
			if limit < 0 {
				return failure.Usagef("--limit %d: want a number of sweeps, or 0 for all", limit)
			}
			sweeps, err := findSweeps(c, r, names, limit)
			switch {
			case err != nil:
			case o == cli.JSON:
				err = r.WithFinder(c, func(f *runs.Finder) error {
					return cli.WriteJSON(c.OutOrStdout(), sweepSummaries(c.Context(), f, sweeps))
				})
			case len(sweeps) > 0:
				err = printSweeps(c.OutOrStdout(), sweeps)
			case len(names) > 0:
				_, err = fmt.Fprintln(c.OutOrStdout(), "no sweeps there: `coordinator train --sweep FILE` makes one")
			default:
				_, err = fmt.Fprintln(c.OutOrStdout(), "no sweeps yet: submit one with `coordinator job sweep FILE`")
			}
			return err
		},
	}
	c.Flags().IntVar(&limit, "limit", 0, "show only the newest `n` (default all)")
	o.Flag(c)
	return c
}

// findSweeps returns the newest of the sweeps that names mean or, without names, of the cluster's.
func findSweeps(c *cobra.Command, r *remote.Flags, names []string, limit int) (sweeps []*api.SweepSummary, err error) {
	if len(names) == 0 {
		err = r.With(func(cl *client.Client) error {
			for s, err := range cl.Sweeps(c.Context()) {
				if sweeps = append(sweeps, s); err != nil || len(sweeps) == limit {
					return err
				}
			}
			return nil
		})
		return sweeps, orRunsHere(err, "job", "sweep", "list", "runs")
	}
	err = r.WithFinder(c, func(f *runs.Finder) (err error) {
		sweeps, err = f.Sweeps(c.Context(), names...)
		return err
	})
	return sweeps[:min(len(sweeps), cmp.Or(limit, len(sweeps)))], err
}

// SweepSummaryJSON is a sweep as `job sweep list -o json` prints it.
type SweepSummaryJSON struct {
	runs.SweepJSON
	Owner       string `json:"owner"`
	TrialsTotal uint32 `json:"trial_count"`
	TrialsEnded uint32 `json:"ended_trial_count"`
	Submitted   string `json:"submitted"`
}

func sweepSummaries(ctx context.Context, f *runs.Finder, sweeps []*api.SweepSummary) []SweepSummaryJSON {
	all := make([]SweepSummaryJSON, len(sweeps))
	for i, s := range sweeps {
		r := s.GetRecord()
		all[i] = SweepSummaryJSON{runs.SweepOf(r, cautions.SplitRates{}, cautions.OfSweep(r, nil)), r.GetOwner(), s.GetTrials(), s.GetEndedTrials(), text.Instant(r.GetSubmittedUnixNanos())}
		if s.GetWinner() != nil {
			winner := runs.TrialOf(int(r.GetWinner()), all[i].Keys, s.GetWinner())
			var status *api.JobStatus // nil if the job is deleted
			if run, err := f.Run(ctx, winner.Job); err == nil {
				status, _ = run.Status(ctx)
			}
			winner.SplitRates = cautions.RatesOf(status)
			all[i].Winner, all[i].Cautions = &winner, cautions.OfSweep(&api.SweepRecord{Winner: 1, Trials: []*api.Trial{s.Winner}}, status)
		}
	}
	return all
}

func printSweeps(w io.Writer, sweeps []*api.SweepSummary) error {
	tests := lists.Map(sweeps, func(s *api.SweepSummary) *api.Scores { return s.GetWinner().Test() })
	leading := apitext.Leading(tests...)
	rows := [][]string{{"SWEEP", "OWNER", "PHASE", "ENDED", "WINNER", strings.ToUpper(leading), "LOSS", "SUBMITTED"}}
	for i, s := range sweeps {
		r, test := s.GetRecord(), tests[i]
		rows = append(rows, []string{
			printable.Text(r.GetSweep()), printable.Text(r.GetOwner()), apitext.SweepPhase(r), text.Of(s.GetEndedTrials(), s.GetTrials()),
			printable.Text(s.GetWinner().GetJob()), apitext.LeadingValue(test, leading), apitext.Metric(test, job.MetricLoss), cli.TimeCell(w, r.GetSubmittedUnixNanos()),
		})
	}
	return (&layout.Table{Optional: []string{"SUBMITTED", "LOSS", "WINNER", "OWNER"}}).Print(w, rows)
}

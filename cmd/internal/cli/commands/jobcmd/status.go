package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/cluster/steptime"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

func statusCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var why bool
	c := &cobra.Command{
		Use:     "status JOB|SWEEP|RUN",
		Short:   "Show the status of a job or run",
		Long:    "Shows a job's phase, progress, loss, metrics and digest, and the reason if it is waiting.",
		Example: "  coordinator job status lenet-relu-k3v9qa\n  coordinator job status runs/lenet-relu-1 -o json | jq .test_accuracy",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				s, err := run.Status(c.Context())
				if err != nil {
					return err
				}
				if why && o != cli.JSON {
					if _, local := run.Reader().(*runs.Folders); local && (s.Reason == "" || s.Phase.Ended()) {
						return layout.Printf(c.OutOrStdout(), "run %s is %s: its folder does not record where the time of a step goes, but the page of `coordinator train --web` shows it\n", s.Job, s.Phase.Name())
					}
					return PrintWhy(c.OutOrStdout(), s)
				}
				return showStatus(c, run.Reader(), o, s, runs.DataOf(s), runs.CalibratedFile(c.Context(), run, false), heldOutSoon(c, run.Reader(), s), nil)
			})
		},
	}
	c.Flags().BoolVar(&why, "why", false, "show where the time of the last steps went, and what would make them faster")
	o.Flag(c)
	progress.Flag(c)
	return c
}

// showStatus also names the run's calibrated file, unless that is "". h and comparison may be nil.
func showStatus(c *cobra.Command, from runs.Reader, o cli.Output, s *api.JobStatus, about runs.DataJSON, calibrated string, h *crossval.HeldOut, comparison *runs.ComparisonJSON) error {
	s, j := reviewed(c.Context(), from, s, h)
	j.DataJSON, j.CalibratedFile, j.Comparison = about, calibrated, comparison
	w := c.OutOrStdout()
	if o == cli.JSON {
		return cli.WriteJSON(w, j)
	}
	out := cli.Printer{To: w, Err: printStatus(w, s, about, j.CrossValidation)}
	if comparison != nil {
		out.Printf("\n")
		out.Pairs(comparison.Rows(about.TestExamples))
	}
	out.Printf("%s", cautions.Remarks(j.Advice, j.Cautions))
	if calibrated != "" {
		cli.Note(c, "the model is calibrated, and these are the figures of its training: `"+platform.Coordinator("model", "eval", platform.Operand(s.GetJob()))+"` shows those with the calibration")
	}
	return out.Err
}

// reviewed completes a status from the job's held-out predictions and its ledger. h may be nil.
func reviewed(ctx context.Context, from runs.Reader, s *api.JobStatus, h *crossval.HeldOut) (*api.JobStatus, runs.StatusJSON) {
	s = runs.WithRateCounts(ctx, from, runs.WithFolds(s, h))
	j := runs.Reviewed(s, from.Rows(ctx, s.GetJob(), 0))
	j.CrossValidation = cmp.Or(pooledOf(ctx, from, s, h), j.CrossValidation)
	return s, j
}

// rounds says how the steps of a job with local steps relate to its training steps.
func rounds(s *api.JobStatus) string {
	r, err := job.ParseRecipe([]byte(s.GetRecipe()))
	return text.If(err == nil && r.Local(), ", in rounds; training step "+text.Of(s.GetTrainingSteps(), s.GetTrainingStepsTotal()))
}

func printStatus(w io.Writer, s *api.JobStatus, about runs.DataJSON, pooled *runs.CrossValidationJSON) error {
	phase := s.GetPhase().Name()
	if s.GetReason() != "" {
		phase += ": " + strings.TrimPrefix(s.GetReason(), phase+": ")
	}
	rows := [][]string{
		{"job", printable.Text(s.GetJob())},
		{"phase", printable.Text(phase)},
		{"data", about.String()},
	}
	if choice := runs.ModelChoiceIn(s); choice != nil {
		rows = append(rows, []string{"network", choice.Winner()})
	}
	if account := runs.AccountOf(s); account != nil {
		rows = append(rows, []string{"images", account.String()})
	}
	rows = append(rows, [][]string{
		{"epoch", text.Of(s.GetEpoch(), s.GetEpochs())},
		{"step", text.Of(s.GetStep(), s.GetSteps()) + rounds(s)},
		{"committed", fmt.Sprint(s.GetCommitted())},
		{"loss", apitext.TrainLoss(s)},
	}...)
	deciding, rates := runs.DecidingMetrics(s.GetJobFile()), cautions.RatesOf(s)
	rows = append(rows, follow.PooledRows(pooled, rates.PooledRates, about.Classes, deciding)...)
	if about.Data == "" || about.TestExamples > 0 {
		rows = append(rows, evaluationRows(s, about, rates, deciding)...)
	}
	rows = append(rows, [][]string{
		{"images/s", text.Rate(s.GetImagesPerSecond())},
		{"workers", workers(s)},
		{"digest", text.At(s.GetDigest(), s.GetDigestStep())},
		{"checkpoint", text.At(s.GetCheckpointSha256(), s.GetCheckpointStep())},
		{"recipe", s.GetRecipeHash()},
		{"submitted", text.Local(s.GetSubmittedUnixNanos())},
		{"started", text.Local(s.GetStartedUnixNanos())},
		{"ended", text.Local(s.GetEndedUnixNanos())},
	}...)
	for _, row := range [][]string{
		{"now", runs.Extracting(s)},
		{"kept out", runs.KeptOut(s.GetUnfamiliar(), about)},
		{"time left", runs.Left(s)},
		{"best", runs.BestOf(s).Describe(deciding)},
		{"sums", s.GetSums()},
		{"scaling", s.GetScaling()},
		{"owner", s.GetOwner()},
		{"priority", fmt.Sprint(s.GetPriority())},
		{"workers.max", text.If(s.GetWorkersMax() > 0, fmt.Sprint(s.GetWorkersMax()))},
		{"sweep", s.GetSweep()},
		{"fold of", s.GetFoldOf()},
		{"tags", tagsOf(s)},
	} {
		if row[1] != "" {
			rows = append(rows, []string{row[0], printable.Text(row[1])})
		}
	}
	return layout.Pairs(w, append(rows, notesRows(s.GetNotes())...))
}

// evaluationRows returns the figures of a job's last evaluations.
func evaluationRows(s *api.JobStatus, about runs.DataJSON, rates cautions.SplitRates, deciding []string) (rows [][]string) {
	validation := s.GetValidation()
	if validation == nil && !s.GetHasTest() {
		deciding = append(deciding, about.Kind().Leading(about.Classes))
	}
	metrics := apitext.Shown(deciding, validation, s.Test())
	add := func(split string, scores *api.Scores, rates *cautions.BinaryRates, hasTop5 bool, remark string) {
		e := follow.Evaluation{Split: split, Scores: scores, Targets: scoring.TargetsOf(scores, s.GetClassNames()), Outputs: about.Classes, Rates: rates}
		rows = append(rows, []string{split + " loss", apitext.Metric(scores, job.MetricLoss)})
		rows = append(rows, e.Rows(metrics, remark)...)
		if target.Measuring(metrics...).Has(target.Ranking) {
			rows = append(rows, []string{split + " top-5", text.If(hasTop5, text.Percent(scores.GetTop5()))})
		}
	}
	if validation != nil {
		add("validation", validation, rates.ValidationRates, s.HasValidationTop5, "")
	}
	isFinal := s.GetHasTest() && s.GetPhase() == api.Phase_PHASE_FINISHED
	add("test", s.Test(), rates.TestRates, s.GetHasTestTop5(), text.If(isFinal, follow.OfLastState(s.GetEpoch(), runs.BestOf(s), validation != nil)))
	return rows
}

// workers returns how many workers compute, or took part in a job that has ended, and what
// each has contributed.
func workers(s *api.JobStatus) string {
	parts := []string{}
	for _, id := range slices.Sorted(maps.Keys(s.GetWorkersUsed())) {
		parts = append(parts, fmt.Sprintf("%s %d", id, s.GetWorkersUsed()[id]))
	}
	count := fmt.Sprint(s.GetWorkers())
	if s.GetPhase().Ended() {
		count = text.Grouped(len(parts))
	}
	if len(parts) == 0 {
		return count
	}
	return fmt.Sprintf("%s (partials: %s)", count, strings.Join(parts, ", "))
}

// PrintWhy shows the mean step of each worker, the bottleneck, and its remedies.
func PrintWhy(w io.Writer, s *api.JobStatus) error {
	t := s.GetTiming()
	if t == nil {
		reason := "steps are measured only while a job takes them"
		if s.GetReason() != "" && !s.GetPhase().Ended() {
			reason = printable.Text(s.GetReason())
		}
		reason = cmp.Or(runs.Extracting(s), reason)
		_, err := fmt.Fprintf(w, "job %s is %s: %s\n", printable.Text(s.GetJob()), s.GetPhase().Name(), reason)
		return err
	}
	out := cli.Printer{To: w}
	if t.StepSeconds > 0 { // a worker can hang before any step is measured
		out.Err = cli.Table(w, timingRows(t), "FOR")
		out.Printf("\n")
	}
	out.Printf("%s\n", strings.Join(advice.ForSpeed(s), "\n\n"))
	return out.Err
}

// timingRows returns the table of each worker's mean step, without the columns that are empty.
func timingRows(t *api.Timing) [][]string {
	ms := func(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) }
	rate := func(bandwidth float64) string { return text.If(bandwidth > 0, steptime.FormatBandwidth(bandwidth)) }
	rows := [][]string{{"WORKER", "SHARE", "COMPUTE", "OF THAT DATA", "SEND", "WAIT", "LINK OUT", "LINK IN", "FOR"}}
	for _, k := range t.Workers {
		rows = append(rows, []string{
			k.Worker, fmt.Sprint(k.MicroBatches), ms(k.ComputeSeconds), ms(k.DataSeconds), ms(k.SendSeconds), ms(k.WaitSeconds),
			rate(k.SendBandwidth), rate(k.ReceiveBandwidth), k.WaitsFor,
		})
	}
	if !slices.ContainsFunc(t.Workers, func(k *api.WorkerTiming) bool { return k.SendBandwidth > 0 }) {
		rows = lists.Map(rows, func(row []string) []string { return slices.Delete(row, 6, 8) })
	}
	if !slices.ContainsFunc(t.Workers, func(k *api.WorkerTiming) bool { return k.DataSeconds > 0 }) {
		rows = lists.Map(rows, func(row []string) []string { return slices.Delete(row, 3, 4) })
	}
	return rows
}

func watchCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	c := &cobra.Command{
		Use:   "watch JOB|SWEEP|RUN",
		Short: "Follow a job until it ends",
		Long: `Shows a job's progress on stderr until it ends, then its status on stdout. If the
cluster stops answering, it waits for 30 minutes, or for --timeout. Exit code 0
means that the job finished, 1 that it failed, was cancelled, or is suspect
because its machines disagree. The exit code is also 1 for an unfinished run
whose process has stopped.`,
		Example: "  coordinator job watch lenet-relu-k3v9qa",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				return watch(c, r, run.Reader(), result{id: run.ID()}, o, &x, "")
			})
		},
	}
	o.Flag(c)
	progress.Flag(c)
	x.Attach(c)
	return c
}

// watch shows a job's progress until it ends, and then its status. testSource says where its
// test examples come from, which the cluster does not know.
func watch(c *cobra.Command, r *remote.Flags, from runs.Reader, job result, o cli.Output, x *follow.Reporters, testSource string) error {
	finish, shown := x.FollowJob(c.Context(), from, job.id), progress.New(c)
	done := r.Showing(shown)
	last, err := follow.Job(c.Context(), from, job.id, shown)
	done()
	defer finish(last)
	if err != nil && !errors.As(err, new(runs.Stopped)) {
		return job.unfinished(c, err)
	}
	about := runs.DataOf(last)
	about.TestSource = testSource
	h, unpooled := heldOut(c.Context(), c, from, last)
	if unpooled != nil {
		unpooled = job.unfinished(c, unpooled)
	}
	if cli.HasParent() { // it gets the result as JSON
		follow.TellCautions(cli.NewBriefing(c), cautions.OfJobs(runs.WithFolds(last, h)))
	}
	return errors.Join(showStatus(c, from, o, last, about, "", h, withTeacher(c, from, job.id, last)), runs.Ending(last), err, unpooled)
}

package traincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/inputs"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/models"
)

// sweepRun is a sweep in this process. Of trainRun it uses the folder and the cluster.
type sweepRun struct {
	trainRun
	plan   runs.SweepPlan
	opened source.Sweep // without jobs if the sweep is resumed
}

// trainSweep starts or resumes a sweep.
func (f trainFlags) trainSweep(c *cobra.Command) error {
	s := &sweepRun{trainRun: trainRun{dir: cmp.Or(f.resume, f.out), resumed: f.resume != "", show: !f.withoutProgress, page: f.page, output: f.output, monitor: f.monitor}}
	if err := f.planSweep(c, s); err != nil {
		return err
	}
	if !c.Flags().Changed("workers") {
		f.workers = s.plan.Workers(runtime.GOMAXPROCS(0), f.threads, host.Memory())
	}
	if f.workers < s.plan.MinWorkers {
		return failure.Usagef("--workers %d: a trial needs at least %d (workers.min or audit)", f.workers, s.plan.MinWorkers)
	}
	if err := models.Fits("this machine", s.plan.Need.Together(f.workers), host.Memory()); err != nil {
		return err
	}
	s.workers, s.threads = f.workers, f.threadsEach()
	return s.diskFull(s.runSweep(c))
}

// planSweep checks the flags and all trials. It writes nothing.
func (f trainFlags) planSweep(c *cobra.Command, s *sweepRun) (err error) {
	given := f.given(c.Flags())
	switch {
	case s.resumed && (f.sweep != "" || f.jobFile != "" || f.out != "" || len(given) > 0):
		return failure.Usagef("--resume continues a sweep with its own settings: leave out --sweep, --job, --out and all settings; to train a trial further, name the trial's folder")
	case s.resumed:
		s.plan, err = runs.ReadSweepPlan(s.dir)
		return err
	case f.jobFile != "":
		return failure.Usagef("the file of --sweep has the job's settings too: leave out --job")
	}
	file, err := source.ReadSweepFile(f.sweep, given)
	if err = cmp.Or(err, checkFree(f.out)); err != nil {
		return err
	}
	if s.opened, err = inputs.Opener(c, nil).Sweep(c.Context(), file); err != nil {
		return err
	}
	s.plan, err = runs.NewSweepPlan(s.opened)
	return err
}

func (s *sweepRun) runSweep(c *cobra.Command) error {
	if !s.resumed {
		if err := s.makeFolder(); err != nil {
			return err
		}
	}
	planned, err := s.plan.Sweep(s.dir)
	if err != nil {
		return err
	}
	var jobs []job.File
	for _, t := range planned.Trials {
		jobs = append(jobs, t.File)
	}
	var record *api.SweepRecord
	var trials []endedTrial
	err = s.withCluster(c, jobs, s.plan.Need, func(ctx context.Context, cl *client.Client) (err error) {
		if record, err = s.runTrials(ctx, c, cl); err == nil {
			trials, err = s.results(ctx, cl, record)
		}
		return err
	})
	if err == nil {
		err = s.writeResults(record, trials) // the ledgers are complete and closed
	}
	if err != nil {
		return err
	}
	var files [][]string
	if record.GetWinner() > 0 {
		files = [][]string{
			{"model", cli.PathCell(filepath.Join(s.dir, rundir.Model))},
			{"job file", cli.PathCell(filepath.Join(s.dir, rundir.JobFile))},
		}
	}
	return errors.Join(follow.PrintSweep(c.OutOrStdout(), s.output, record, files...), follow.SweepEnding(record))
}

// runTrials follows the sweep until it ends. If c is interrupted, it saves the trials that run.
func (s *sweepRun) runTrials(ctx context.Context, c *cobra.Command, cl *client.Client) (*api.SweepRecord, error) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Context(), cancel)()
	record, err := s.begin(watching, c, cl)
	if err == nil {
		_, err = fmt.Fprintf(c.ErrOrStderr(), "folder %s, --workers %d --threads %d\n", printable.Text(s.dir), s.workers, s.threads)
	}
	if err == nil {
		err = follow.AnnounceSweep(c.ErrOrStderr(), record)
	}
	if err == nil {
		shown := io.Discard
		if s.show {
			shown = c.ErrOrStderr()
		}
		defer s.monitor.FollowTrials(ctx, cl, record)()
		record, err = follow.FollowSweep(watching, cl, record, shown)
	}
	if err == nil || c.Context().Err() == nil {
		return record, err
	}
	saved := "the trials are saved"
	if pauseTrials(ctx, cl, record) != nil {
		saved = "the trials keep their newest checkpoints"
	}
	return nil, failure.Interruptedf("interrupted; %s: continue with `%s`", saved, platform.Coordinator("train", "--resume", s.dir))
}

// begin resumes the folder's sweep, or submits it if the folder has none yet.
func (s *sweepRun) begin(ctx context.Context, c *cobra.Command, cl *client.Client) (*api.SweepRecord, error) {
	if s.resumed {
		record, err := cl.Sweep(ctx, s.plan.ID())
		if err == nil {
			return record, resumeTrials(ctx, cl, record)
		}
		if !follow.NotFound(err) {
			return nil, err
		}
		file, err := s.plan.Sweep(s.dir)
		if err == nil {
			s.opened, err = inputs.Opener(c, nil).Sweep(c.Context(), file)
		}
		if err != nil {
			return nil, err
		}
	}
	submission := s.opened.Submission(s.plan.RequestID, "")
	s.opened = source.Sweep{}
	defer release(submission.Data...)
	return cl.SubmitSweep(ctx, submission)
}

// eachOpenTrial calls do with the status of each trial that has not ended.
func eachOpenTrial(ctx context.Context, cl *client.Client, r *api.SweepRecord, do func(*api.JobStatus) error) error {
	for _, t := range r.GetTrials() {
		if t.GetOutcome().Ended() {
			continue
		}
		s, err := cl.Status(ctx, t.GetJob())
		if err == nil {
			err = do(s)
		}
		if err != nil {
			if now, _ := cl.Status(ctx, t.GetJob()); !now.GetPhase().Ended() { // it may just have ended
				return err
			}
		}
	}
	return nil
}

// pauseTrials pauses the trials that run, and waits until their states are saved.
func pauseTrials(ctx context.Context, cl *client.Client, r *api.SweepRecord) error {
	ctx, cancel := context.WithTimeout(ctx, pauseLimit)
	defer cancel()
	var pausing []string
	err := eachOpenTrial(ctx, cl, r, func(s *api.JobStatus) (err error) {
		if s.GetPhase().Running() {
			pausing = append(pausing, s.GetJob())
			_, err = cl.Pause(ctx, s.GetJob())
		}
		return err
	})
	for _, id := range pausing {
		_, failed := follow.Rest(ctx, cl, id)
		err = cmp.Or(err, failed)
	}
	return err
}

func resumeTrials(ctx context.Context, cl *client.Client, r *api.SweepRecord) error {
	return eachOpenTrial(ctx, cl, r, func(s *api.JobStatus) (err error) {
		if s.GetPhase() == api.Phase_PHASE_PAUSED || s.GetPhase() == api.Phase_PHASE_PAUSING {
			_, err = cl.Resume(ctx, s.GetJob())
		}
		return err
	})
}

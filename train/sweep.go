package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// SweepResult is the outcome of a sweep that has ended.
type SweepResult struct {
	Dir    string           // the sweep's folder, with a folder for each trial
	Record *api.SweepRecord // the trials' settings and results, and the winner's number
	// ModelFile and JobFile are the winner's, or empty.
	ModelFile, JobFile string
	// Rates are the winner's, if the sweep names a positive class.
	Rates SplitRates
	// Cautions say why the winner's figures may mislead.
	Cautions []Caution
}

// Sweep trains the trials of a sweep in a new folder. Make the sweep with [job.ParseSweep]. If it
// ends without a winner, Sweep returns both the result and an error.
func Sweep(ctx context.Context, sweep job.Sweep, o Options) (*SweepResult, error) {
	return in(ctx, o, "", func(session *session) (*SweepResult, error) {
		s := &sweepRun{session: session}
		defer func() { s.opened.Close() }()
		if err := s.open(ctx, sweep); err != nil {
			return nil, err
		}
		if err := s.makeFolder(s.plan.Name, lists.Map(s.opened.Jobs, func(j prepare.Job) job.File { return j.File })...); err != nil {
			return nil, err
		}
		if err := runs.WriteJSONFile(filepath.Join(s.Dir, rundir.Plan), s.plan); err != nil {
			return nil, err
		}
		return s.train(ctx)
	})
}

// ResumeSweep continues the sweep in a folder, and returns like [Sweep]. o.Dir must be empty.
func ResumeSweep(ctx context.Context, dir string, o Options) (*SweepResult, error) {
	return in(ctx, o, dir, func(session *session) (_ *SweepResult, err error) {
		if o.Dir != "" {
			return nil, failure.Usagef("--resume continues the sweep in %s: leave out --out", platform.Quote(dir))
		}
		s := &sweepRun{session: session}
		s.Dir = dir
		if s.plan, err = runs.ReadSweepPlan(dir); err != nil {
			return nil, err
		}
		if err := s.checkWorkers(); err != nil {
			return nil, err
		}
		return s.train(ctx)
	})
}

// sweepRun is the training of a sweep.
type sweepRun struct {
	*session
	plan   runs.SweepPlan
	opened prepare.Sweep // of a new sweep, until it is submitted
}

// open is all that Sweep does before it makes the sweep's folder: it checks the options, and prepares the
// trials. The caller closes s.opened, also after an error.
func (s *sweepRun) open(ctx context.Context, sweep job.Sweep) (err error) {
	if len(sweep.Trials) == 0 {
		return failure.Usagef("the sweep has no trials: make it with job.ParseSweep")
	}
	if err := checkFree(s.Dir); err != nil {
		return err
	}
	if s.opened, err = s.source.Sweep(ctx, sweep); err != nil {
		return err
	}
	if s.plan, err = newPlan(s.opened); err != nil {
		return err
	}
	return s.checkWorkers()
}

func newPlan(s prepare.Sweep) (runs.SweepPlan, error) {
	p := runs.SweepPlan{Name: s.Name, Metric: s.Metric, Keys: s.Keys, Rungs: s.Rungs}
	identity := fmt.Append(nil, s.Metric, s.Rungs)
	for i, j := range s.Jobs {
		need, err := models.NeedWithCheckpoints(j.Recipe, j.File.Checkpoint.Every)
		if err != nil {
			return p, s.InTrial(i, err)
		}
		p.Need = p.Need.Max(need)
		p.MinWorkers = max(p.MinWorkers, j.File.Workers.Min)
		if j.File.Audit == 1 {
			p.MinWorkers = max(p.MinWorkers, 2)
		}
		p.Trials = append(p.Trials, runs.PlannedTrial{Values: s.Trials[i].Values, JobFile: string(j.File.YAML()), Data: runs.AboutSet(j.Set)})
		identity = append(identity, j.Recipe.Canonical()...)
	}
	p.RequestID = "sweep-" + digest.Of(identity).String()[:32]
	return p, nil
}

func (s *sweepRun) checkWorkers() error {
	s.setWorkers(s.plan.Workers(threads.Cores(), s.Threads, host.Memory()))
	if s.Workers < s.plan.MinWorkers && !s.othersMayJoin {
		return failure.Usagef("--workers %d: a trial needs at least %d (workers.min or audit)", s.Workers, s.plan.MinWorkers)
	}
	return models.Fits("this machine", s.plan.Need.Together(s.Workers), host.Memory())
}

// train runs the trials on a cluster in the sweep's folder.
func (s *sweepRun) train(ctx context.Context) (*SweepResult, error) {
	planned, err := s.plan.Sweep(s.Dir)
	if err != nil {
		return nil, err
	}
	files := lists.Map(planned.Trials, func(t job.Trial) job.File { return t.File })
	if s.opened.Jobs == nil && !rundir.Exists(filepath.Join(s.Dir, rundir.Table)) {
		restrictOlderRun(s.Dir, files...)
	}
	result := &SweepResult{Dir: s.Dir}
	var trials []endedTrial
	err = s.withCluster(ctx, files, s.plan.Need, func(ctx context.Context, c localCluster) (err error) {
		if result.Record, err = s.follow(ctx, c, planned); err == nil {
			winner := runs.WinnerOf(c.life, c.Client, result.Record)
			result.Rates, result.Cautions = cautions.RatesOf(winner), cautions.OfSweep(result.Record, winner)
			trials, err = s.results(c, result.Record)
		}
		return err
	})
	if err == nil {
		err = s.writeResults(result, trials) // the ledgers are complete and closed
	}
	if err != nil {
		return nil, err
	}
	if winner := int(result.Record.GetWinner()); winner > 0 {
		if files[winner-1].Decision.WantsThreshold() {
			if _, err := s.reachAim(ctx, runs.TrialFolder(s.Dir, winner, len(files)), s.Dir); err != nil {
				return nil, err
			}
		}
		result.ModelFile, result.JobFile = filepath.Join(s.Dir, rundir.Model), filepath.Join(s.Dir, rundir.JobFile)
	}
	return result, runs.SweepEnding(result.Record)
}

// follow follows the sweep until it ends. If ctx is interrupted, it saves the trials that run.
func (s *sweepRun) follow(ctx context.Context, c localCluster, planned job.Sweep) (*api.SweepRecord, error) {
	record, err := s.begin(ctx, c, planned)
	if err == nil {
		s.emit(SweepStarted{s.Dir, s.Workers, s.Threads, record})
		record, err = runs.WatchTrials(ctx, c.Client, record,
			func(number int, t *api.Trial) { s.emit(TrialEvaluated{number, t}) },
			func(number int, t *api.Trial) { s.emit(TrialEnded{number, t}) })
	}
	if err == nil || !c.interrupted(ctx) {
		return record, err
	}
	saved := "the trials are saved"
	if pauseTrials(c.life, c.Client, record) != nil {
		saved = "the trials keep their newest checkpoints"
	}
	return nil, failure.Interruptedf("interrupted; %s: continue with `%s`", saved, s.resumeOnSameDevice(s.Dir))
}

// begin resumes the folder's sweep, or submits it if the folder has none yet.
func (s *sweepRun) begin(ctx context.Context, c localCluster, planned job.Sweep) (*api.SweepRecord, error) {
	opened := s.opened
	s.opened = prepare.Sweep{}
	if opened.Jobs == nil {
		record, err := c.Sweep(ctx, s.plan.ID())
		if err == nil {
			return record, resumeTrials(ctx, c.Client, record)
		}
		if !runs.NotFound(err) {
			return nil, err
		}
		if opened, err = s.source.Sweep(ctx, planned); err != nil {
			return nil, err
		}
	}
	defer opened.Close()
	if err := errors.Join(keepOrigins(s.Dir, opened.Jobs...), s.placeSets(ctx, c, opened.Jobs...), s.keepNotices(), keepTrialImages(ctx, s.Dir, opened.Jobs)); err != nil {
		return nil, err
	}
	return c.SubmitSweep(ctx, opened.Submission(s.plan.RequestID, ""))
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
		_, failed := runs.AwaitPause(ctx, cl, id)
		err = cmp.Or(err, failed)
	}
	return err
}

func resumeTrials(ctx context.Context, cl *client.Client, r *api.SweepRecord) error {
	return eachOpenTrial(ctx, cl, r, func(s *api.JobStatus) (err error) {
		if paused(s) {
			_, err = cl.Resume(ctx, s.GetJob())
		}
		return err
	})
}

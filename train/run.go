package train

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"convoy/api"
	"convoy/internal/coordinator"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/advice"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
)

// Run trains a job in a new folder and returns when it has finished. Make the file with
// [job.Parse]. Its paths are relative to the working directory, or to the file's name.
func Run(ctx context.Context, file job.File, o Options) (*Result, error) {
	return in(ctx, o, "", func(s *session) (*Result, error) {
		j, err := s.openJob(ctx, file)
		if err != nil {
			return nil, err
		}
		s.estimate(ctx, j, false)
		if file.Schedule.Start != (job.Start{}) {
			return s.trainContinued(ctx, j)
		}
		r := &run{session: s, file: j.File, opened: j}
		defer func() { r.opened.Close() }()
		r.opened.Set.DrawAhead() // while the coordinator starts
		if err := s.makeFolder(r.file.Name, r.file); err != nil {
			return nil, err
		}
		return r.train(ctx)
	})
}

// openJob is all that Run does before it makes the run's folder: it checks the options, prepares the
// job, and gives advice on it. The caller closes the job.
func (s *session) openJob(ctx context.Context, file job.File) (prepare.Job, error) {
	s.setWorkers(1)
	if err := cmp.Or(failure.Usage(file.Check()), checkFree(s.Dir)); err != nil {
		return prepare.Job{}, err
	}
	if s.Workers < file.Workers.Min && !s.othersMayJoin {
		return prepare.Job{}, failure.Usagef("--workers %d: the job file asks for at least %d (workers.min)", s.Workers, file.Workers.Min)
	}
	if file.Schedule.Start != (job.Start{}) {
		return s.openContinued(ctx, file)
	}
	j, err := s.source.Job(ctx, file)
	if err != nil {
		return prepare.Job{}, err
	}
	if err := coordinator.CheckLocalRunMemory(j.Recipe, s.Workers); err != nil {
		j.Close()
		return prepare.Job{}, err
	}
	if s.othersMayJoin { // at least one more machine is expected, and perhaps one like this
		if warning := advice.ForMachines(j.File, j.Recipe, max(2, j.File.PlanFor, j.File.Workers.Min), s.Workers*s.Threads); warning != "" {
			s.emit(Warning(warning))
		}
	}
	if hint := advice.ForPrecision(j.File, j.Recipe, s.Workers*s.Threads); hint != "" && kernels.IntegersPay() {
		s.tell(notice.Notef("faster_precision", "%s", hint))
	}
	return j, nil
}

// warnAboutWorkers warns if the job's settings do not suit the number of workers.
func (s *session) warnAboutWorkers(file job.File) {
	for _, text := range file.WorkerWarnings(s.Workers) {
		s.emit(Warning(text))
	}
}

// run is the training of one job.
type run struct {
	*session
	file   job.File
	about  Data
	opened prepare.Job // of a new run, until it is submitted
}

// train runs the job on a cluster in the run's folder.
func (r *run) train(ctx context.Context) (result *Result, err error) {
	r.warnAboutWorkers(r.file)
	err = r.withCluster(ctx, []job.File{r.file}, models.Need{}, func(ctx context.Context, c localCluster) (err error) {
		result, err = r.follow(ctx, c)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.dropCheckpoints(result.Job)
	return r.withThreshold(ctx, result)
}

// follow submits or resumes the job, follows it until it ends, and writes the model and the
// result. If ctx is interrupted, it pauses the job.
func (r *run) follow(ctx context.Context, c localCluster) (*Result, error) {
	last, err := r.begin(ctx, c)
	if err != nil {
		if c.interrupted(ctx) {
			err = r.interruption(nil)
		}
		return nil, err
	}
	r.emit(Started{r.Dir, r.about, last})
	if err := r.trainFolds(ctx, c); c.interrupted(ctx) && err != nil {
		return nil, r.pauseFolds(c)
	} else if err != nil {
		return nil, err
	}
	last, stopped, err := r.watch(ctx, c, last)
	if !stopped && c.interrupted(ctx) {
		last, err = r.pause(c, last.GetJob())
	}
	if !stopped && err == nil {
		err = r.ending(last)
	}
	if err != nil {
		return nil, err
	}
	if last, err = r.writeModels(c, last.GetJob()); err == nil && stopped {
		err = r.asStopped(last)
	}
	if err != nil {
		return nil, err
	}
	if last, err = r.crossValidate(ctx, c, last); err != nil {
		return nil, err
	}
	result, err := r.result(c, r.Dir, last)
	if err != nil {
		return nil, err
	}
	result.Comparison = r.compare(ctx, last)
	return result, result.write(last)
}

// begin resumes the folder's job, or submits it if the folder has none yet. A folder has one
// job, so the request ID can follow from the recipe.
func (r *run) begin(ctx context.Context, c localCluster) (*api.JobStatus, error) {
	j := r.opened
	r.opened = prepare.Job{}
	if j.Set == nil {
		jobs, err := c.List(ctx)
		if err != nil {
			return nil, err
		}
		if n := len(jobs); n > 0 && !rundir.IsFold(jobs[n-1].GetJob()) {
			return r.resume(ctx, c, jobs[n-1])
		}
		if core.Builtin(r.file.Data.Name) {
			r.file.Data.Dir = "" // older releases wrote a folder that they did not read
		}
		if j, err = r.source.Job(ctx, r.file); err != nil {
			return nil, err
		}
	}
	defer j.Close()
	r.about = runs.AboutSet(j.Set)
	err := errors.Join(
		keepOrigins(r.Dir, j), r.placeSets(ctx, c, j), r.placeSets(ctx, c, j.Folds...),
		runs.WriteRecord(r.Dir, j.File.YAML()), r.keepNotices(), keepImages(ctx, filepath.Join(r.Dir, rundir.Images), j),
		runs.WriteJSONFile(filepath.Join(r.Dir, rundir.About), r.about))
	if err == nil {
		err = r.chooseFirstRates(ctx, &j)
	}
	if err != nil {
		return nil, err
	}
	return c.Submit(ctx, j.Submission("train-"+j.Recipe.Hash().String()[:32], ""))
}

// pause pauses the job, which saves the state of its current step, and returns the
// interruption as an error. If the job has ended meanwhile, it returns its status.
func (r *run) pause(c localCluster, id string) (*api.JobStatus, error) {
	ctx, cancel := context.WithTimeout(c.life, pauseLimit)
	defer cancel()
	s, err := c.Pause(ctx, id)
	if err == nil && s.GetPhase() == api.Phase_PHASE_PAUSING {
		s, err = runs.AwaitPause(ctx, c.Client, id)
	}
	if err != nil { // it may just have ended
		if now, problem := c.Status(ctx, id); problem == nil {
			s = now
		}
	}
	if s.GetPhase().Ended() {
		return s, nil
	}
	return s, r.interruption(s)
}

// interruption says at which step the run was interrupted, and how to resume it.
func (r *run) interruption(s *api.JobStatus) error {
	resume := r.resumeOnSameDevice(r.Dir)
	switch {
	case s == nil:
		return failure.Interruptedf("interrupted while starting: continue with `%s`", resume)
	case s.GetStep() == 0:
		return failure.Interruptedf("interrupted before the first step: continue with `%s`", resume)
	case s.GetPhase() == api.Phase_PHASE_PAUSED:
		return failure.Interruptedf("interrupted at step %d of %d, which is saved: continue with `%s`", s.GetStep(), s.GetSteps(), resume)
	}
	return failure.Interruptedf("interrupted at step %d of %d; the newest checkpoint is of step %d: continue from there with `%s`",
		s.GetStep(), s.GetSteps(), s.GetCheckpointStep(), resume)
}

// ending returns an error if the job ended in any way but finished, with what to do.
func (r *run) ending(s *api.JobStatus) error {
	err := runs.Ending(s)
	if err == nil {
		return nil
	}
	again := againCommand(r.Dir)
	recipe, unread := job.ParseRecipe([]byte(s.GetRecipe()))
	switch {
	case s.GetCause() == api.Cause_CAUSE_DISK_FULL:
		return diskFull(r.Dir)
	case s.GetCause() == api.Cause_CAUSE_DIVERGED && unread == nil:
		what, _, _ := strings.Cut(err.Error(), "; ") // the advice replaces the cluster's remedy
		return failure.Mark(fmt.Errorf("%s. %s", what, advice.Diverged(recipe, again)), ErrDiverged)
	}
	return fmt.Errorf("%w; train again with `%s`", err, again)
}

func againCommand(dir string) string {
	return platform.Coordinator("train", "--job", filepath.Join(dir, rundir.JobFile))
}

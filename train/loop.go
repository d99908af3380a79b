package train

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// epochLoop is the caller's loop around a run's epochs. epochloop.go describes the design.
type epochLoop struct {
	// body is nil if the caller has no loop.
	body EpochBody
	// released is the last state at which the body has let the job continue. The coordinator's event
	// loop reads it.
	released atomic.Int64
	// decided is the state at which a resumed run has found the record of a decision, or 0.
	decided int
	history ledger.HistoryReader
}

// checkLoop refuses the jobs that a loop could not follow to their end.
func checkLoop(files []job.File) error {
	if len(files) != 1 || files[0].Data.Folds > 0 {
		return failure.Usagef("an epoch loop follows one model, but sweeps and folds train several: leave them out, or train without the loop")
	}
	if f := files[0]; f.Epochs > f.MaxLoopEpochs() {
		return failure.Usagef("an epoch loop can record the learning rates of %d epochs if the job has %d parameter groups, but it has %d epochs: train for fewer epochs, join groups that have the same settings, or train without the loop",
			f.MaxLoopEpochs(), len(f.ParameterGroups), f.Epochs)
	}
	return nil
}

// chooseFirstRates calls the body for a job that is about to be submitted, and adds the rates that it has chosen
// to the job and to the run's job file.
func (r *run) chooseFirstRates(ctx context.Context, j *prepare.Job) error {
	if r.loop.body == nil {
		return nil
	}
	start := EpochEnd{Epochs: j.Recipe.Schedule.Start.Epochs, Starts: true}
	if j.Recipe.Schedule.Type != job.SchedulePlateau {
		start.Rates = groupRatesAt(j.Recipe, 0)
	}
	decision, err := r.loop.body(ctx, start)
	if err != nil || len(decision.Rates) == 0 {
		return err
	}
	changes, err := changedByEpochBody(j.Recipe, 0, decision.Rates)
	if err != nil {
		return failure.Usagef("the loop's learning rates for its first epoch: %w", err)
	}
	j.Recipe.Schedule.Changes, j.File.Schedule.Changes, r.file.Schedule.Changes = changes, changes, changes
	return runs.WriteRecord(r.Dir, j.File.YAML())
}

// holds reports whether the job must wait at state t, which ends an epoch.
func (l *epochLoop) holds(t int) bool { return l.body != nil && int64(t) > l.released.Load() }

// awaitsBody reports whether the job has saved the end of an epoch, and waits there.
func (l *epochLoop) awaitsBody(s *api.JobStatus) bool {
	t := int(s.GetCheckpointStep())
	if !l.holds(t) || s.GetCommitted() != s.GetCheckpointStep() || s.GetStoppedEarly() {
		return false
	}
	r, err := job.ParseRecipe([]byte(s.GetRecipe()))
	if err != nil {
		return false
	}
	isLast := t >= r.Sequence().ModelStep() || int(s.GetEpoch()) == r.StopAfter
	return r.Sequence().EndsEpoch(t) && !isLast && !s.GetPhase().Ended()
}

// errAwaitsBody ends the watch of a job that waits for the body of the loop.
var errAwaitsBody = errors.New("the job waits for the body of the loop")

// watch follows the job until it has ended, or until the caller's loop has stopped it. It returns the last
// status, also with an error.
func (r *run) watch(ctx context.Context, c localCluster, last *api.JobStatus) (_ *api.JobStatus, stopped bool, err error) {
	for !stopped && err == nil {
		err = c.Watch(ctx, last.GetJob(), func(s *api.JobStatus) error {
			last = s
			if resumes := s.GetPhase() == api.Phase_PHASE_QUEUED && r.loop.released.Load() > 0; !resumes {
				r.emit(Step{s}) // users need not see the moment in which a job takes its new rates
			}
			if s.GetEvaluatingFolds() {
				r.showEvaluation(ctx, c, s)
			}
			if r.loop.awaitsBody(s) {
				return errAwaitsBody
			}
			return nil
		})
		if !errors.Is(err, errAwaitsBody) {
			break
		}
		stopped, err = r.endEpoch(ctx, c, last)
	}
	return last, stopped, err
}

// endEpoch calls the body for a job that waits for it, and carries out its decision.
func (r *run) endEpoch(ctx context.Context, c localCluster, s *api.JobStatus) (stopped bool, err error) {
	t := int(s.GetCommitted())
	recipe, errRecipe := job.ParseRecipe([]byte(s.GetRecipe()))
	history, errHistory := runs.LaterHistory(s, &r.loop.history, c.Rows(ctx, s.GetJob(), r.loop.history.NextStep()))
	if err := errors.Join(errRecipe, errHistory); err != nil {
		return false, err
	}
	end := EpochEnd{Epochs: int(s.GetEpoch()), Starts: t == r.loop.decided, History: history.JSON(), Checkpoint: rundir.CheckpointAt(rundir.Job(r.Dir, s.GetJob()), t)}
	if recipe.Schedule.Type != job.SchedulePlateau {
		end.Rates, end.LastRates = groupRatesAt(recipe, t), groupRatesAt(recipe, t-2) // step t-1 is the evaluation
	}
	decision, err := r.loop.body(ctx, end)
	if err != nil {
		return false, err
	}
	if len(decision.Rates) == 0 && !decision.Stop {
		r.loop.released.Store(int64(t))
		return false, nil
	}
	if len(decision.Rates) > 0 {
		if r.file.Schedule.Changes, err = changedByEpochBody(recipe, t, decision.Rates); err != nil {
			return false, failure.Usagef("the loop's learning rates after epoch %d: %w; the run is saved, and `%s` continues it with the former rates", s.GetEpoch(), err, resumeCommand(r.Dir))
		}
	}
	if decision.Stop {
		r.file.StopAfter = int(s.GetEpoch())
	}
	return r.recordDecision(ctx, c, s.GetJob(), decision.Stop)
}

// recordDecision writes r.file, which has the decision, and lets the job continue unless it stops. The order
// makes that safe against crashes: the job file is ahead of the Raft log only while the job is paused, and
// adoptJobFile then completes the change.
func (r *run) recordDecision(ctx context.Context, c localCluster, id string, stop bool) (stopped bool, err error) {
	s, err := r.pause(c, id)
	if s.GetPhase() != api.Phase_PHASE_PAUSED { // the next step may have failed the job, which the next watch reports
		return false, err
	}
	if err := runs.WriteRecord(r.Dir, r.file.YAML()); err != nil || stop {
		return stop, err
	}
	if err := c.server.ChangeRates(ctx, id, r.file.Schedule.Changes); err != nil {
		return false, err
	}
	r.loop.released.Store(int64(s.GetCommitted()))
	_, err = c.Resume(ctx, id)
	return false, err
}

// asStopped describes a job that its loop has left paused as the finished job of the run's job file.
func (r *run) asStopped(s *api.JobStatus) error {
	recipe, err := job.ParseRecipe([]byte(s.GetRecipe()))
	recipe.Schedule.Changes, recipe.StopAfter = r.file.Schedule.Changes, r.file.StopAfter
	s.Recipe, s.RecipeHash, s.JobFile = string(recipe.Canonical()), recipe.Hash().String(), string(r.file.YAML())
	s.Phase, s.Reason = api.Phase_PHASE_FINISHED, fmt.Sprintf("its loop ended after epoch %d of %d", s.GetEpoch(), s.GetEpochs())
	return err
}

// stoppedByLoop reports whether the run in dir has a model only because its loop has ended early. The job
// file then has a stop_after that the model's recipe lacks.
func stoppedByLoop(dir string) bool {
	source, errFile := job.ReadSource(filepath.Join(dir, rundir.JobFile))
	about, errModel := checkpoint.About(filepath.Join(dir, rundir.Model))
	if errFile != nil || errModel != nil {
		return false
	}
	file, err := job.Parse(source, rundir.JobFile)
	return err == nil && file.StopAfter > 0 && file.StopAfter != about.Recipe.StopAfter
}

// adoptJobFile prepares a job that was paused by a loop's decision for its next epoch. trained is the job
// file in the Raft log. It passes on the rates that only the run's job file has, and takes back the end of
// the loop. It returns the job file that the log has afterwards.
func (r *run) adoptJobFile(ctx context.Context, c localCluster, s *api.JobStatus, trained job.File) (job.File, error) {
	recipe, err := job.ParseRecipe([]byte(s.GetRecipe()))
	t, epochs := int(s.GetCommitted()), int(s.GetEpoch())
	if err != nil || !recipe.Sequence().EndsEpoch(t) {
		return trained, nil
	}
	wasStopped := r.file.StopAfter == epochs && trained.StopAfter != epochs
	if wasStopped || slices.ContainsFunc(r.file.Schedule.Changes, func(c job.RateChange) bool { return c.After == epochs }) {
		r.loop.decided = t
	}
	if s.GetPhase() != api.Phase_PHASE_PAUSED {
		return trained, nil
	}
	changed := recipe
	changed.Schedule.Changes = r.file.Schedule.Changes
	if !reflect.DeepEqual(changed.Schedule.Changes, recipe.Schedule.Changes) && changed.HashAt(t) == recipe.HashAt(t) {
		if err := c.server.ChangeRates(ctx, s.GetJob(), r.file.Schedule.Changes); err != nil {
			return trained, err
		}
		trained.Schedule.Changes = r.file.Schedule.Changes
	}
	if !wasStopped {
		return trained, nil
	}
	r.file.StopAfter = trained.StopAfter
	if err := r.edited(job.FileDifferences(trained, r.file)); err != nil { // the run keeps its result
		return trained, err
	}
	return trained, r.removeEnd(s.GetJob())
}

// removeEnd removes the files of a finished run, and then writes the job file without the loop's stop_after.
// The result goes first, because it alone makes the run a finished one.
func (r *run) removeEnd(id string) error {
	paths := []string{filepath.Join(r.Dir, rundir.Result), filepath.Join(r.Dir, rundir.Report), rundir.Measured(rundir.Job(r.Dir, id))}
	for _, path := range append(paths, rundir.Models(r.Dir)...) {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("continue the run in %s: %w", platform.Quote(r.Dir), err)
		}
	}
	return runs.WriteRecord(r.Dir, r.file.YAML())
}

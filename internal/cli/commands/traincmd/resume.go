package traincmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/cli/follow"
	"convoy/internal/jobs/advice"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// pauseLimit is how long an interrupted run may take to save its state. A second interrupt
// ends the process earlier.
const pauseLimit = 2 * time.Minute

// pause pauses the job, which saves the state of its current step, and returns the
// interruption as an error. If the job has ended meanwhile, it returns its status.
func (r *trainRun) pause(ctx context.Context, cl *client.Client, id string) (*api.JobStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, pauseLimit)
	defer cancel()
	s, err := cl.Pause(ctx, id)
	if err == nil && s.GetPhase() == api.Phase_PHASE_PAUSING {
		s, err = follow.Rest(ctx, cl, id)
	}
	if err != nil { // it may just have ended
		if now, problem := cl.Status(ctx, id); problem == nil {
			s = now
		}
	}
	if s.GetPhase().Ended() {
		return s, nil
	}
	return s, r.interrupted(s)
}

// interrupted says at which step the run was interrupted, and how to resume it.
func (r *trainRun) interrupted(s *api.JobStatus) error {
	resume := platform.Coordinator("train", "--resume", r.dir)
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

// resume resumes the folder's job with the settings in its log.
func (r *trainRun) resume(ctx context.Context, cl *client.Client, s *api.JobStatus) (*api.JobStatus, error) {
	trained, err := job.Parse([]byte(s.GetJobFile()), "the run's log")
	if err != nil {
		return nil, err
	}
	if err := r.edited(job.FileDifferences(trained, r.file)); err != nil {
		return nil, err
	}
	if err := r.ending(s); err != nil {
		return nil, err
	}
	if recipe, err := job.ParseRecipe([]byte(s.GetRecipe())); err == nil && !s.GetPhase().Ended() {
		if err := coordinator.CheckMemory(recipe, r.workers); err != nil {
			return nil, err
		}
	}
	if s.GetPhase() == api.Phase_PHASE_PAUSED || s.GetPhase() == api.Phase_PHASE_PAUSING {
		return cl.Resume(ctx, s.GetJob())
	}
	return s, nil
}

// unedited compares the job file of a finished run with what was trained.
func (r *trainRun) unedited(recipe json.RawMessage) error {
	var trained job.Recipe
	if json.Unmarshal(recipe, &trained) != nil || trained.ArithmeticVersion != job.ArithmeticVersion {
		return nil // another release's recipe may differ from its job file
	}
	list, err := changesSince(trained, r.file)
	if err != nil {
		return err
	}
	return r.edited(list)
}

// changesSince compares a job file with the recipe that was trained from it.
func changesSince(trained job.Recipe, file job.File) ([]job.KeyDifference, error) {
	now := file.Recipe(trained.Data)
	now.Factors = trained.Factors // no key of a job file
	return job.Differences(trained.Canonical(), now.Canonical())
}

// edited returns an error if the job file was changed after the start of the run.
func (r *trainRun) edited(differences []job.KeyDifference) error {
	if len(differences) == 0 {
		return nil
	}
	var list []string
	for _, d := range differences {
		list = append(list, fmt.Sprintf("%s is %s, the run has %s", d.Key, cmp.Or(d.B, "left out"), cmp.Or(d.A, "none")))
	}
	path := filepath.Join(r.dir, rundir.JobFile)
	return failure.Usagef("%s was edited: %s; restore the run's values to resume it, or start a new run with the new ones: `%s`",
		platform.Quote(path), strings.Join(list, "; "), platform.Coordinator("train", "--job", path))
}

// ending returns an error if the job ended in any way but finished, with what to do.
func (r *trainRun) ending(s *api.JobStatus) error {
	err := follow.Ending(s)
	if err == nil {
		return nil
	}
	again := platform.Coordinator("train", "--job", filepath.Join(r.dir, rundir.JobFile))
	recipe, unread := job.ParseRecipe([]byte(s.GetRecipe()))
	if cause, _, diverged := strings.Cut(err.Error(), "; lower the learning rate"); diverged && unread == nil {
		return fmt.Errorf("%s. %s", cause, advice.Diverged(recipe, again))
	}
	return fmt.Errorf("%w; train again with `%s`", err, again)
}

// recorded describes the data of the run. Folders of earlier releases have only the recipe.
func (r *trainRun) recorded(s *api.JobStatus) runs.DataJSON {
	var about runs.DataJSON
	b, err := os.ReadFile(filepath.Join(r.dir, rundir.About))
	if err == nil && json.Unmarshal(b, &about) == nil {
		return about
	}
	return runs.DataOf([]byte(s.GetRecipe()))
}

// planResume takes the settings from the run's own folder.
func (f trainFlags) planResume(r *trainRun, given []string) error {
	if f.out != "" || f.jobFile != "" {
		return failure.Usagef("--resume continues the run in %s with its own settings: leave out --out and --job", platform.Quote(f.resume))
	}
	path := filepath.Join(f.resume, rundir.JobFile)
	if _, err := os.Stat(path); err != nil {
		return failure.Usagef("%s has no run to resume: %w; name the folder that `train` printed", platform.Quote(f.resume), err)
	}
	var err error
	if r.file, err = source.ReadJobFile(path, nil); err != nil {
		return err
	}
	what, err := contradiction(r.file, given)
	if err == nil && what != "" {
		err = failure.Usagef("%s contradicts the run in %s: leave it out, or start a new run with `%s`", what, platform.Quote(f.resume), platform.Coordinator("train", "--job", path, "--set", strings.Replace(what, " ", "=", 1)))
	}
	return err
}

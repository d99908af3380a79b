package train

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"convoy/api"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Resume continues the run in the folder path, and returns when it has finished. If the run has
// already finished, it returns the stored result. A run whose script has left its epoch loop early
// continues to its planned end.
//
// With overrides, as in [job.Parse], it continues a finished run as a new job in o.Dir. They must
// give the total of epochs, as in "epochs=20", and path may also be a checkpoint from the end of
// an epoch. An unfinished run takes only overrides that change nothing, and the new place of a set
// that it reads in place, as in "data.dir=s3://bucket/set".
func Resume(ctx context.Context, path string, o Options, overrides ...string) (*Result, error) {
	return in(ctx, o, path, func(s *session) (*Result, error) {
		s.setWorkers(1)
		if rundir.IsSweep(path) {
			return nil, failure.Usagef("%s is the folder of a sweep: resume it with ResumeSweep, or name a trial's folder", platform.Quote(path))
		}
		stopped := stoppedByLoop(path)
		if state := rundir.LastState(path); state != "" && (state == path || asksMore(path, overrides, stopped)) {
			return s.continueFrom(ctx, path, state, overrides)
		}
		if s.Dir != "" {
			return nil, failure.Usagef("--resume continues the run in %s with its own settings: leave out --out and --job", platform.Quote(path))
		}
		file, err := resumable(path, s.takeMove(path, overrides))
		if err != nil {
			return nil, err
		}
		s.Dir = path
		r := &run{session: s, file: file}
		if !stopped {
			if result, err := r.storedResult(); err != nil {
				return nil, err
			} else if result != nil {
				return r.withThreshold(ctx, result)
			}
		}
		restrictOlderRun(path, file)
		if err := r.restoreCheckpoints(); err != nil {
			return nil, err
		}
		return r.train(ctx)
	})
}

// resumable returns the job file of the run in dir, which the overrides must not change.
func resumable(dir string, overrides []string) (job.File, error) {
	path := filepath.Join(dir, rundir.JobFile)
	if _, err := os.Stat(path); err != nil {
		return job.File{}, failure.Usagef("%s has no run to resume: %w; name the folder that `train` printed%s", platform.Quote(dir), err, adviceForJob(dir))
	}
	file, err := prepare.ReadJobFile(path, nil)
	if err != nil {
		return file, err
	}
	what, err := contradiction(file, overrides)
	if err == nil && what != "" {
		err = failure.Usagef("%s contradicts the run in %s: leave it out, or start a new run with `%s`",
			strings.Replace(what, "=", " ", 1), platform.Quote(dir), platform.Coordinator("train", "--job", path, "--set", what))
	}
	return file, err
}

// adviceForJob says what to do if name can be that of a cluster's job.
func adviceForJob(name string) string {
	if _, err := os.Lstat(name); err == nil || !prepare.MayBeJob(name) {
		return ""
	}
	return fmt.Sprintf(". If it is a cluster's job, resume it there with `%s`; to train a finished one further here, download it with `%s`, and give that file to --resume with --epochs",
		platform.Coordinator("job", "resume", name), platform.Coordinator("job", "model", name))
}

// contradiction returns the first override that would change f, "" if there is none.
func contradiction(f job.File, overrides []string) (string, error) {
	for _, o := range overrides {
		changed := f
		if err := changed.Set(o); err != nil {
			return "", failure.Usage(err)
		}
		if changed.Effort > 0 { // YAML does not show it, and a run's file takes none
			return o, failure.Usage(changed.Check())
		}
		if !bytes.Equal(changed.YAML(), f.YAML()) {
			return o, nil
		}
	}
	return "", nil
}

// resume resumes the folder's job with the settings in its log.
func (r *run) resume(ctx context.Context, c localCluster, s *api.JobStatus) (*api.JobStatus, error) {
	trained, err := job.Parse([]byte(s.GetJobFile()), "the run's log")
	if err == nil {
		trained, err = r.adoptJobFile(ctx, c, s, trained)
	}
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
		if err := coordinator.CheckLocalRunMemory(recipe, r.Workers); err != nil {
			return nil, err
		}
	}
	r.about = r.recorded(s)
	if paused(s) {
		return c.Resume(ctx, s.GetJob())
	}
	return s, nil
}

// unedited compares the job file of a finished run with what was trained.
func (r *run) unedited(recipe json.RawMessage) error {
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
	now.Factors = trained.Factors // not a key of a job file
	return job.Differences(trained.Canonical(), now.Canonical())
}

// edited returns an error if the job file was changed after the start of the run.
func (r *run) edited(differences []job.KeyDifference) error {
	if len(differences) == 0 {
		return nil
	}
	var list []string
	for _, d := range differences {
		list = append(list, fmt.Sprintf("%s is %s, the run has %s", d.Key, cmp.Or(d.B, "left out"), cmp.Or(d.A, "none")))
	}
	path := filepath.Join(r.Dir, rundir.JobFile)
	return failure.Usagef("%s was edited: %s; restore the run's values to resume it, or start a new run with the new ones: `%s`",
		platform.Quote(path), strings.Join(list, "; "), platform.Coordinator("train", "--job", path))
}

// recorded describes the data of the run. Folders of earlier releases have only the recipe.
func (r *run) recorded(s *api.JobStatus) Data {
	var about Data
	if platform.ReadJSON(filepath.Join(r.Dir, rundir.About), &about) == nil {
		return about
	}
	return runs.DataOf(s)
}

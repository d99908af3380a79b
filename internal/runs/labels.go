package runs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// readRunFile returns the job file of a run, and its current tags and notes.
func readRunFile(dir string) (job.File, job.Labels, error) {
	path := filepath.Join(dir, rundir.JobFile)
	source, err := os.ReadFile(path)
	if err != nil {
		return job.File{}, job.Labels{}, err
	}
	file, err := job.Parse(source, path)
	if err != nil {
		return file, job.Labels{}, err
	}
	var labels job.Labels
	if err = readJSONFile(filepath.Join(dir, rundir.Labels), &labels); errors.Is(err, fs.ErrNotExist) {
		return file, file.Labels, nil
	}
	return file, labels, err
}

// Label changes the tags and notes of a run. Commands take turns by locking its job file,
// because the folder's own lock belongs to the process that trains.
func Label(ctx context.Context, change *api.JobLabel) (labels job.Labels, err error) {
	dir := filepath.Clean(change.Job)
	if _, trial := trialAt(dir); rundir.IsSweep(dir) || trial && !rundir.IsRun(dir) {
		return labels, failure.Usagef("in a sweep only the trials have them: name the folder of one, after the sweep has ended")
	}
	f, err := os.Open(filepath.Join(dir, rundir.JobFile))
	if err != nil {
		return labels, failure.Usagef("%s has no run: %w; name a folder that `job list FOLDER` shows", platform.Quote(dir), err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for errors.Is(platform.Lock(f), platform.ErrLocked) { // on a disk without locks, the last writer wins
		select {
		case <-ctx.Done():
			return labels, ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
	if _, labels, err = readRunFile(dir); err != nil || onlyReads(change) {
		return labels, failure.Usage(err)
	}
	labels = labels.With(change.Add, change.Remove, change.Notes)
	if err := labels.Check(); err != nil {
		return labels, failure.Usage(err)
	}
	return labels, WriteJSONFile(filepath.Join(dir, rundir.Labels), labels)
}

func onlyReads(l *api.JobLabel) bool { return len(l.Add)+len(l.Remove) == 0 && l.Notes == nil }

package runs

import (
	"context"
	"errors"
	"fmt"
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

// jobFile returns the job file of a run, and its current tags and notes.
func (r *folder) jobFile() (job.File, job.Labels, error) {
	path := filepath.Join(r.dir, rundir.JobFile)
	source, err := os.ReadFile(path)
	if r.plan != nil && errors.Is(err, fs.ErrNotExist) {
		path, source = rundir.Plan, []byte(r.plan.Trials[r.number-1].JobFile)
	} else if err != nil {
		if !IsFolder(r.dir) {
			err = fmt.Errorf("%s is not in the folder of a run (%s: %w): name that folder", platform.Quote(r.dir), rundir.JobFile, fs.ErrNotExist)
		}
		return job.File{}, job.Labels{}, err
	}
	file, err := job.Parse(source, path)
	if err != nil {
		return file, job.Labels{}, err
	}
	var labels job.Labels
	if err = readJSONFile(filepath.Join(r.dir, rundir.Labels), &labels); errors.Is(err, fs.ErrNotExist) {
		return file, file.Labels, nil
	}
	return file, labels, err
}

// Label locks the job file so that commands take turns, because the folder's own lock belongs to
// the process that trains.
func (r *folder) Label(ctx context.Context, change *api.JobLabel) (labels job.Labels, err error) {
	dir := r.dir
	if onlyReads(change) {
		_, labels, err = r.jobFile()
		return labels, failure.Usage(err)
	}
	if r.plan != nil && !rundir.IsRun(dir) {
		return labels, failure.Usagef("a trial has no folder for them before its sweep has ended: try again then")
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
	if _, labels, err = r.jobFile(); err != nil {
		return labels, failure.Usage(err)
	}
	labels = labels.With(change.Add, change.Remove, change.Notes)
	if err := labels.Check(); err != nil {
		return labels, failure.Usage(err)
	}
	return labels, WriteJSONFile(filepath.Join(dir, rundir.Labels), labels)
}

func onlyReads(l *api.JobLabel) bool { return len(l.Add)+len(l.Remove) == 0 && l.Notes == nil }

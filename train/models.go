package train

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
)

// writeModels writes the model and the best checkpoint of a finished job, and returns its status.
// They are second names of its checkpoints, so they take no space.
func (r *run) writeModels(c localCluster, id string) (*api.JobStatus, error) {
	s, err := c.Status(c.life, id)
	if err != nil {
		return nil, err
	}
	if path := filepath.Join(r.Dir, rundir.Model); r.link(s, false, path) != nil {
		s, err = download(c, id, false, path) // which says what is wrong
	}
	if path := filepath.Join(r.Dir, rundir.Best); err == nil && s.GetBest() != nil && r.link(s, true, path) != nil {
		_, err = download(c, id, true, path)
	}
	if err == nil {
		err = runmodel.StoreAgain(r.Dir)
	}
	return s, err
}

// download writes a job's last or best checkpoint. Unlike client.Model, it also replaces a damaged file.
func download(c localCluster, id string, best bool, path string) (s *api.JobStatus, err error) {
	err = platform.Replace(path, 0o666, func(f *os.File) (err error) {
		s, err = c.WriteModel(c.life, id, best, f)
		return err
	})
	return s, err
}

// link gives a job's last or best checkpoint a second name, if it is as it was recorded.
func (r *run) link(s *api.JobStatus, best bool, to string) error {
	step, sha := s.Checkpoint(best)
	sum, err := digest.Parse(sha)
	if err != nil {
		return err
	}
	from := rundir.CheckpointAt(rundir.Job(r.Dir, s.GetJob()), int(step))
	if err := checkpoint.Verify(from, sum); err != nil {
		return err
	}
	return linkFile(from, to)
}

// dropCheckpoints removes the checkpoints of a run that has its result, if the job keeps only one.
// They are the same files as its model and its best checkpoint.
func (r *run) dropCheckpoints(id string) {
	if r.file.Checkpoint.Keep > 1 {
		return
	}
	for _, c := range rundir.ListCheckpoints(rundir.Job(r.Dir, id)) {
		if err := robustio.RemoveAll(c.Path); err != nil {
			r.emit(Warning(fmt.Sprintf("a copy of the model stays in the run's folder: %v", err)))
		}
	}
}

// restoreCheckpoints undoes dropCheckpoints for a run that has lost its result. The coordinator
// compares the files with its record.
func (r *run) restoreCheckpoints() error {
	job, err := rundir.OnlyJob(r.Dir)
	if err != nil || len(rundir.ListCheckpoints(job)) > 0 {
		return nil // it has not begun, or lacks nothing
	}
	for _, path := range rundir.Models(r.Dir) {
		about, err := checkpoint.About(path)
		if err == nil {
			err = restoreCheckpoint(path, rundir.CheckpointAt(job, about.Step))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreCheckpoint writes the checkpoint that a model file was before any calibration.
func restoreCheckpoint(model, to string) error {
	info, err := os.Stat(model)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o777)); err != nil {
		return err
	}
	return runmodel.CopyWithCard(to, model, nil, info.Mode().Perm())
}

// linkFile gives a file a second name. It copies the file if the file system has no hard links.
func linkFile(from, to string) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o777), robustio.RemoveAll(to)); err != nil || os.Link(from, to) == nil {
		return err
	}
	content, err := os.Open(from)
	if err != nil {
		return err
	}
	return errors.Join(platform.Replace(to, 0o666, func(f *os.File) error {
		_, err := io.Copy(f, content)
		return err
	}), content.Close())
}

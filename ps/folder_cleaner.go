package ps

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/checkpoint"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/sleep"
	"convoy/ps/control"
)

// folderCleaner removes the folders of deleted jobs. It goes by the log's tombstones, never by the
// absence of a job, so it is right however far behind the FSM is.
type folderCleaner struct {
	dir     string
	control *control.FSM
	loop    *eventLoop
	ledgers *ledgerStore
	log     *zap.Logger

	deletedFoldersRemoved atomic.Bool // no deleted job has a folder
}

// FSM returns the state of the log, as it is applied here.
func (r *Replica) FSM() *control.FSM { return r.control }

// scheduleFileMaintenance tells the owners of files what an entry has changed.
func (r *Replica) scheduleFileMaintenance(c control.Change) {
	if c.RaftIndex == 0 || len(c.Deleted) > 0 {
		r.folderCleaner.deletedFoldersRemoved.Store(false)
	}
	r.dirtyJobs.recordChange(c)
	for _, j := range c.Jobs {
		if !j.Active && j.Start != nil {
			r.ledgers.enqueue(func() { r.ledgers.closeIfUnused(j.Submit.Job) })
		}
	}
}

// errJobDeleted ends a write for a deleted job.
var errJobDeleted = errors.New("the job was deleted")

// writeUnlessDeleted calls do, which writes to a job's folder. The folder may vanish under it.
func (f *folderCleaner) writeUnlessDeleted(jobID string, write func() error) error {
	if f.control.Deleted(jobID) {
		return errJobDeleted
	}
	err := write()
	if f.control.Deleted(jobID) {
		f.deletedFoldersRemoved.Store(false)
		return errJobDeleted
	}
	return err
}

// run returns when ctx ends.
func (f *folderCleaner) run(ctx context.Context) {
	for pause := time.Duration(0); sleep.For(ctx, pause); {
		pause = coalesce.Until(time.Now(), coalesce.Period)
		if !f.deletedFoldersRemoved.Swap(true) {
			if err := f.removeDeletedJobFolders(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errReplicaStopping) {
				f.log.Warn("files of a deleted job not removed, trying again", zap.Error(err))
				f.deletedFoldersRemoved.Store(false)
				pause = 5 * time.Second
			}
		}
	}
}

func (f *folderCleaner) removeDeletedJobFolders(ctx context.Context) error {
	// The loop and the ledgers create folders. Both first finish what they began earlier.
	if err := errors.Join(f.loop.call(ctx, func() {}), f.ledgers.enqueueAndWait(f.ledgers.dropDeletedJobs)); err != nil {
		return err
	}
	jobs, err := os.ReadDir(filepath.Join(f.dir, rundir.Jobs))
	for _, e := range jobs {
		if ctx.Err() == nil && f.control.Deleted(e.Name()) {
			if failed := os.RemoveAll(rundir.Job(f.dir, e.Name())); err == nil {
				err = failed
			}
		}
	}
	return err
}

// removeTemporaryFiles removes the temporary files that a crash left in jobs' folders, before any
// job runs. It skips ended jobs: the fetch of a missing checkpoint reuses its temporary file.
func (f *folderCleaner) removeTemporaryFiles() error {
	jobs, err := os.ReadDir(filepath.Join(f.dir, rundir.Jobs))
	errs := []error{err}
	for _, e := range jobs {
		if e.IsDir() && !f.control.Job(e.Name()).GetPhase().Ended() {
			dir := rundir.Job(f.dir, e.Name())
			errs = append(errs, removeTemporaryFilesIn(dir), removeTemporaryFilesIn(rundir.Checkpoints(dir)))
		}
	}
	return errors.Join(errs...)
}

func removeTemporaryFilesIn(dir string) error {
	files, _ := os.ReadDir(dir) // a folder that cannot be read is reported when it is needed
	for _, e := range files {
		if strings.HasSuffix(e.Name(), checkpoint.TempSuffix) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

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
	"convoy/internal/system/sleep"
	"convoy/ps/control"
)

// jobFolderCleaner removes the folders of deleted jobs from this replica's disk,
// in a background task. It removes a folder only if the FSM has a tombstone for
// the job, and never because the FSM does not know the job. So it is safe
// however far the FSM lags behind the Raft log.
type jobFolderCleaner struct {
	dataDir string
	control *control.FSM
	loop    *eventLoop
	ledgers *ledgerStore
	log     *zap.Logger

	// allDeletedJobsCleanedUp is true if no deleted job is known to have a folder
	// on disk. Setting it to false requests another cleanup pass.
	allDeletedJobsCleanedUp atomic.Bool
}

// FSM returns the Raft state machine, with the log entries that this replica
// has applied so far.
func (r *Replica) FSM() *control.FSM { return r.control }

// scheduleFileMaintenance schedules the disk work that follows from an applied
// log entry or a restored Raft snapshot: removing the folders of deleted jobs,
// checking the files of changed jobs, and closing the ledgers of jobs that are
// not active.
func (r *Replica) scheduleFileMaintenance(c control.Change) {
	if c.RaftIndex == 0 || len(c.DeletedJobIDs) > 0 {
		r.folderCleaner.allDeletedJobsCleanedUp.Store(false)
	}
	r.dirtyJobs.recordAppliedEntry(c)
	for _, j := range c.UpdatedJobs {
		if !j.Active && j.Start != nil {
			r.ledgers.enqueue(func() { r.ledgers.closeIfUnused(j.Submit.Job) })
		}
	}
}

// errJobDeleted is returned by a write to a job's folder if the job was deleted
// before or during the write.
var errJobDeleted = errors.New("the job was deleted")

// writeUnlessJobDeleted calls write, which writes into a job's folder, unless the
// job is deleted. If the job is deleted during the write, the folder may vanish
// or be created again. writeUnlessJobDeleted then requests another cleanup pass.
// In both cases it returns errJobDeleted.
func (f *jobFolderCleaner) writeUnlessJobDeleted(jobID string, write func() error) error {
	if f.control.IsJobDeleted(jobID) {
		return errJobDeleted
	}
	err := write()
	if f.control.IsJobDeleted(jobID) {
		f.allDeletedJobsCleanedUp.Store(false)
		return errJobDeleted
	}
	return err
}

// run removes the folders of deleted jobs whenever a cleanup has been
// requested, and retries after errors. It returns when ctx ends.
func (f *jobFolderCleaner) run(ctx context.Context) {
	for pause := time.Duration(0); sleep.For(ctx, pause); {
		pause = sleep.UntilTick(time.Now(), sleep.IdleTick)
		if !f.allDeletedJobsCleanedUp.Swap(true) {
			if err := f.removeDeletedJobFolders(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errReplicaStopping) {
				f.log.Warn("files of a deleted job not removed, trying again", zap.Error(err))
				f.allDeletedJobsCleanedUp.Store(false)
				pause = 5 * time.Second
			}
		}
	}
}

func (f *jobFolderCleaner) removeDeletedJobFolders(ctx context.Context) error {
	// The event loop and the ledger goroutine both create job folders. Wait
	// until both have finished their queued work, so that neither creates a
	// folder again after its removal.
	if err := errors.Join(f.loop.postAndWait(ctx, func() {}), f.ledgers.enqueueAndWait(f.ledgers.dropDeletedJobs)); err != nil {
		return err
	}
	jobs, err := os.ReadDir(filepath.Join(f.dataDir, rundir.Jobs))
	for _, e := range jobs {
		if ctx.Err() == nil && f.control.IsJobDeleted(e.Name()) {
			if failed := os.RemoveAll(rundir.Job(f.dataDir, e.Name())); err == nil {
				err = failed
			}
		}
	}
	return err
}

// removeTemporaryFiles removes the temporary files that a crash left in the
// jobs' folders. It must be called before any job runs. It skips ended jobs,
// because the next download of such a job's missing checkpoint reuses the
// leftover temporary file.
func (f *jobFolderCleaner) removeTemporaryFiles() error {
	jobs, err := os.ReadDir(filepath.Join(f.dataDir, rundir.Jobs))
	errs := []error{err}
	for _, e := range jobs {
		if e.IsDir() && !f.control.Job(e.Name()).GetPhase().Ended() {
			dir := rundir.Job(f.dataDir, e.Name())
			errs = append(errs, removeTemporaryFilesIn(dir), removeTemporaryFilesIn(rundir.Checkpoints(dir)))
		}
	}
	return errors.Join(errs...)
}

func removeTemporaryFilesIn(dir string) error {
	// The error is ignored: an unreadable folder is reported later, when
	// the replica needs its files.
	files, _ := os.ReadDir(dir)
	for _, e := range files {
		if strings.HasSuffix(e.Name(), checkpoint.TempSuffix) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

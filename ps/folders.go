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

// folders removes the folders of deleted jobs. It goes by the log's tombstones, never by the
// absence of a job, so it is right however far behind the FSM is.
type folders struct {
	dir     string
	control *control.FSM
	loop    *loop
	ledgers *ledgers
	log     *zap.Logger

	clean atomic.Bool // no deleted job has a folder
}

// FSM returns the state of the log, as it is applied here.
func (r *Replica) FSM() *control.FSM { return r.control }

// tendFiles tells the owners of files what an entry has changed.
func (r *Replica) tendFiles(c control.Change) {
	if c.Index == 0 || len(c.Deleted) > 0 {
		r.folders.clean.Store(false)
	}
	r.unchecked.note(c)
	for _, j := range c.Jobs {
		if !j.Active && j.Start != nil {
			r.ledgers.later(func() { r.ledgers.release(j.Submit.Job) })
		}
	}
}

// errDeleted ends a write for a deleted job.
var errDeleted = errors.New("the job was deleted")

// write calls do, which writes to a job's folder. The folder may vanish under it.
func (f *folders) write(job string, do func() error) error {
	if f.control.Deleted(job) {
		return errDeleted
	}
	err := do()
	if f.control.Deleted(job) {
		f.clean.Store(false)
		return errDeleted
	}
	return err
}

// run returns when ctx ends.
func (f *folders) run(ctx context.Context) {
	for pause := time.Duration(0); sleep.For(ctx, pause); {
		pause = coalesce.Until(time.Now(), coalesce.Period)
		if !f.clean.Swap(true) {
			if err := f.removeDeleted(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errStopping) {
				f.log.Warn("files of a deleted job not removed, trying again", zap.Error(err))
				f.clean.Store(false)
				pause = 5 * time.Second
			}
		}
	}
}

func (f *folders) removeDeleted(ctx context.Context) error {
	// The loop and the ledgers create folders. Both first finish what they began earlier.
	if err := errors.Join(f.loop.call(ctx, func() {}), f.ledgers.do(f.ledgers.forgetDeleted)); err != nil {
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

// removeTemporary removes the temporary files that a crash left in jobs' folders, before any
// job runs. It skips ended jobs: the fetch of a missing checkpoint reuses its temporary file.
func (f *folders) removeTemporary() error {
	jobs, err := os.ReadDir(filepath.Join(f.dir, rundir.Jobs))
	errs := []error{err}
	for _, e := range jobs {
		if e.IsDir() && !f.control.Job(e.Name()).GetPhase().Ended() {
			dir := rundir.Job(f.dir, e.Name())
			errs = append(errs, removeTemporaryIn(dir), removeTemporaryIn(rundir.Checkpoints(dir)))
		}
	}
	return errors.Join(errs...)
}

func removeTemporaryIn(dir string) error {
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

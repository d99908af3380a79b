package follow

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/system/platform"
	"convoy/job"
)

// This file writes a job's ledger as an event file of TensorBoard.
//
// The file has a heading and then one event for each row, and its bytes depend only on the job and
// its ledger. So the file itself says where to continue, after any writer and any crash.

const (
	fileName      = "events.out.tfevents.convoy"
	headingEvents = 2
	lockLimit     = time.Minute
)

// checkTensorBoardDir returns an error unless runs can be written into dir. It leaves nothing behind, because dir
// may lie in a folder that still has to be empty.
func checkTensorBoardDir(dir string) error {
	existing, missing := filepath.Clean(dir), ""
	for existing != filepath.Dir(existing) {
		if _, err := os.Lstat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		existing, missing = filepath.Dir(existing), filepath.Join(filepath.Base(existing), missing)
	}
	trial, err := os.MkdirTemp(existing, ".check-")
	if err == nil {
		err = cmp.Or(os.MkdirAll(filepath.Join(trial, missing), 0o777), os.RemoveAll(trial))
	}
	return cmp.Or(errors.Unwrap(err), err) // without the temporary name
}

// ledgerRows returns a ledger's rows from a step on. It may begin earlier.
type ledgerRows func(from uint64) iter.Seq2[*api.LedgerRow, error]

// tensorBoardRun is the event file of one job. It holds no file open between updates.
type tensorBoardRun struct {
	dir     string
	recipe  job.Recipe
	heading [headingEvents][]byte

	events uint64 // at the file's beginning that were read and are whole
	size   int64  // of those
	rates  ledger.RateTracker
}

// newTensorBoardRun returns the run of a job, in a folder of dir with the job's name.
func newTensorBoardRun(dir string, s *api.JobStatus) (*tensorBoardRun, error) {
	if !filepath.IsLocal(s.GetJob()) {
		return nil, fmt.Errorf("job %q cannot name a folder", s.GetJob())
	}
	recipe, err := job.ParseRecipe([]byte(s.GetRecipe()))
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", s.GetJob(), err)
	}
	return &tensorBoardRun{dir: filepath.Join(dir, s.GetJob()), recipe: recipe, heading: heading(s)}, nil
}

// Update appends the rows that the file lacks. Other processes may update the same file.
func (r *tensorBoardRun) Update(ctx context.Context, rows ledgerRows) (err error) {
	if err := os.MkdirAll(r.dir, 0o777); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(r.dir, fileName), os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	if err := lock(ctx, f); err != nil {
		return err
	}
	if err := r.findEnd(f); err != nil {
		return err
	}
	out := bufio.NewWriterSize(io.NewOffsetWriter(f, r.size), 64<<10)
	return cmp.Or(r.write(out, rows), out.Flush())
}

// lock waits for another writer. On a file system without locks, two writers write the same bytes.
func lock(ctx context.Context, f *os.File) error {
	ctx, cancel := context.WithTimeout(ctx, lockLimit)
	defer cancel()
	if errors.Is(platform.AwaitLock(ctx, f), platform.ErrLocked) {
		return fmt.Errorf("another process has locked %s", f.Name())
	}
	return nil
}

// findEnd counts the events since its last call, and truncates a partial record left by a crash or
// a full disk.
func (r *tensorBoardRun) findEnd(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() < r.size { // the file was removed
		r.events, r.size = 0, 0
	}
	for in := bufio.NewReader(io.NewSectionReader(f, r.size, info.Size())); r.size < info.Size(); {
		data, err := readRecord(in)
		if errors.Is(err, io.EOF) {
			return f.Truncate(r.size)
		} else if err != nil {
			return err
		}
		r.events, r.size = r.events+1, r.size+int64(headBytes+len(data)+tailBytes)
	}
	return nil
}

func (r *tensorBoardRun) write(out io.Writer, rows ledgerRows) error {
	for _, e := range r.heading[min(r.events, headingEvents):] {
		if _, err := out.Write(record(e)); err != nil {
			return err
		}
	}
	next := max(r.events, headingEvents) - headingEvents
	r.rates.Rewind(next)
	var recent []*api.LedgerRow // for the speed, which leaves out the time of evaluations
	for row, err := range rows(r.rates.FirstNeededStep(&r.recipe, max(next, speedSteps)-speedSteps)) {
		if row.GetEvaluation() {
			recent = nil
		}
		recent = append(recent[max(0, len(recent)-speedSteps):], row)
		switch {
		case err != nil:
			return err
		case row.Step > next || row.Step >= uint64(r.recipe.Sequence().Len()):
			return fmt.Errorf("the ledger has an unexpected step %d", row.Step)
		case row.Step < next:
			r.rates.AddRow(&r.recipe, row)
		default:
			r.rates.AddRow(&r.recipe, row)
			if _, err := out.Write(record(stepEvent(&r.recipe, recent, r.rates.Rate(&r.recipe)))); err != nil {
				return err
			}
			next++
		}
	}
	return nil
}

package doctor

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

const (
	syncs    = 15
	syncsFor = time.Second
	// A vote takes several fsyncs, and an election is repeated after 500 ms.
	slowSync = 50 * time.Millisecond
)

// Disk checks a data folder, or the folder that it would be made in. A minFree of 0 means the
// default.
func Disk(dir string, minFree int64) []Finding { return DiskWith(dir, minFree, (*os.File).Sync) }

// DiskWith is Disk with the call that flushes a file.
func DiskWith(dir string, minFree int64, sync func(*os.File) error) (all []Finding) {
	existing := filepath.Clean(dir)
	for existing != filepath.Dir(existing) {
		if _, err := os.Stat(existing); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		existing = filepath.Dir(existing)
	}
	if s, err := disk.Measure(existing); err == nil {
		all = append(all, space("the disk of "+dir, s.Free, cmp.Or(minFree, s.MinFree())))
	}
	var took []time.Duration
	err := withFile(existing, func(f *os.File) error {
		for begun := time.Now(); len(took) == 0 || len(took) < syncs && time.Since(begun) < syncsFor; {
			start := time.Now()
			_, err := f.Write(make([]byte, 4<<10))
			if err = cmp.Or(err, platform.ExplainSync(sync(f))); err != nil {
				return err
			}
			took = append(took, time.Since(start))
		}
		return nil
	})
	if failed, is := errors.AsType[platform.SyncError](err); is {
		return append(all, found("fsync", "the file system of %s cannot flush files to disk: %v", dir, cause(failed)).is(Problem, "put --store on a local disk that works and has free space"))
	} else if err != nil {
		return append(all, found("disk", "%s cannot be written: %v", dir, cause(err)).is(Problem, "run doctor as the coordinator's user, or give --store a folder that this user may write"))
	}
	slices.Sort(took)
	median := took[len(took)/2]
	f := found("fsync", "%.1f ms, the median of %d writes of 4 KiB", median.Seconds()*1000, len(took))
	if median > slowSync {
		f = f.is(Warning, "commands and elections wait for this disk: put --store on a local SSD")
	}
	all = append(all, f)
	if platform.RefusesFolderSync(existing) {
		all = append(all, found("fsync", "%s", disk.UnsyncedLog).is(Problem, disk.UnsyncedLogAdvice))
	}
	return all
}

func space(what string, free, minFree int64) Finding {
	has, least := host.BytesApart(free, minFree)
	f := found("disk", "%s has %s free; new jobs are refused below %s", what, has, least)
	switch {
	case free < minFree:
		return f.is(Problem, disk.Advice)
	case free/2 < minFree:
		return f.is(Warning, disk.Advice)
	}
	return f
}

// withFile calls use with a temporary file in dir.
func withFile(dir string, use func(*os.File) error) error {
	f, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return err
	}
	return cmp.Or(use(f), f.Close(), os.Remove(f.Name()))
}

// cause drops the operation and the name from an error of the system.
func cause(err error) error { return cmp.Or(errors.Unwrap(err), err) }

// Package folderlock gives the folder of a run or of a coordinator to one process. It is apart from package
// rundir, which package infer links into users' programs.
package folderlock

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// Take creates dir and locks it for this process. The kernel releases the lock when
// the process ends, however it ends. So a lock file that is left behind blocks nothing.
func Take(dir string) (unlock func() error, err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("run folder %s cannot be made: %w: choose a folder that you may write to", dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, rundir.Lock), os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, fmt.Errorf("run folder %s cannot be written: %w: choose a folder that you may write to", dir, err)
	}
	if err := platform.Lock(f); err != nil {
		holder := holderOf(f)
		err = errors.Join(err, f.Close())
		if errors.Is(err, platform.ErrLocked) {
			return nil, failure.Mark(fmt.Errorf("run folder %s belongs to a running process (%s): stop it or choose another folder", dir, holder), platform.ErrLocked)
		}
		return nil, fmt.Errorf("run folder %s cannot be locked: %w: choose a folder on a local disk, or on a file system that is mounted with locks, such as Lustre with -o flock", dir, err)
	}
	if err = f.Truncate(0); err == nil {
		_, err = fmt.Fprintf(f, "%d\n", os.Getpid())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("run folder %s cannot be written: %w: choose a folder that you may write to", dir, err), f.Close())
	}
	return f.Close, nil
}

// holderOf reads the process id that the lock's owner has written into the file.
func holderOf(f *os.File) string {
	text, err := io.ReadAll(io.LimitReader(f, 32))
	pid := strings.TrimSpace(string(text))
	if err != nil || pid == "" {
		return "pid unknown"
	}
	return "pid " + pid
}

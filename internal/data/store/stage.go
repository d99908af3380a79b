package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/audience"
	"convoy/internal/system/platform"
)

// A Stage is a temporary folder next to its destination. Finish gives
// it the final name. A locked file next to it shows that its process is alive. After a
// process was killed, the next one that writes to the same destination removes
// its stage.
type Stage struct {
	Dir  string // to be filled
	to   string
	lock *os.File
	made []string // outer folders that had to be created, the innermost first
}

// lockEnding follows the stage's name in the name of its lock file.
const lockEnding = ".lock"

// lockFile is replaced by tests.
var lockFile = platform.Lock

// NewStage creates a stage for the folder to, which only the readers can enter.
func NewStage(to string, readers audience.Audience) (*Stage, error) {
	s := &Stage{to: filepath.Clean(to)}
	parent := filepath.Dir(s.to)
	for dir := parent; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		s.made = append(s.made, dir)
	}
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}
	prefix := platform.TempPrefix + filepath.Base(s.to) + "-"
	if err := clearStages(parent, prefix); err != nil {
		return nil, err
	}
	for s.lock == nil {
		lock, err := os.CreateTemp(parent, prefix+"*"+lockEnding)
		if err != nil {
			return nil, fmt.Errorf("%w: name a folder in a place that you may write to", err)
		}
		// Another process may have locked or removed the file first. Any other error means that the file system
		// has no locks. clearStage cannot lock the file either then, and leaves the stage alone.
		taken := errors.Is(lockFile(lock), platform.ErrLocked)
		if _, gone := os.Stat(lock.Name()); taken || gone != nil {
			if err = errors.Join(lock.Close(), remove(lock.Name())); err != nil {
				return nil, err
			}
			continue
		}
		s.lock = lock
	}
	s.Dir = strings.TrimSuffix(s.lock.Name(), lockEnding)
	if err := readers.Replacing(s.to).Mkdir(s.Dir); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Finish gives the folder its final name.
func (s *Stage) Finish() error {
	// The destination may be an empty folder, which not every system replaces.
	if err := remove(s.to); err != nil {
		return err
	}
	if err := robustio.Rename(s.Dir, s.to); err != nil {
		return err
	}
	return platform.SyncFolder(filepath.Dir(s.to))
}

// Close removes the stage, unless it was finished, and the folders that
// NewStage created for it.
func (s *Stage) Close() error {
	err := errors.Join(os.RemoveAll(s.Dir), s.lock.Close(), remove(s.lock.Name()))
	if _, missing := os.Stat(s.to); missing != nil {
		for _, dir := range s.made {
			if os.Remove(dir) != nil { // not empty: others use it
				break
			}
		}
	}
	return err
}

// remove removes a file or an empty folder, if it exists.
func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// abandoned is the age at which a stage without a lock file may be removed.
// Older releases created no lock files.
const abandoned = 24 * time.Hour

// clearStages removes the stages in parent that belong to no living process.
func clearStages(parent, prefix string) error {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		dir := filepath.Join(parent, strings.TrimSuffix(e.Name(), lockEnding))
		if err := clearStage(dir); err != nil {
			return fmt.Errorf("%s was left by an import that was killed: %w: remove it", dir, err)
		}
	}
	return nil
}

func clearStage(dir string) error {
	lock, err := os.OpenFile(dir+lockEnding, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		if info, err := os.Stat(dir); err != nil || time.Since(info.ModTime()) < abandoned {
			return nil
		}
		return os.RemoveAll(dir)
	}
	if err != nil {
		return nil // it belongs to another user
	}
	if lockFile(lock) != nil {
		return lock.Close()
	}
	return errors.Join(os.RemoveAll(dir), lock.Close(), remove(lock.Name()))
}

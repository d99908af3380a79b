package train

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// checkFree returns an error if the folder out cannot take a new run.
func checkFree(out string) error {
	if out == "" {
		return nil
	}
	if err := protected.CheckFolder(out); err != nil {
		return err
	}
	entries, err := os.ReadDir(out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return failure.Usagef("--out %s: %w: name a folder that is new or empty", platform.Quote(out), err)
	case len(entries) == 0, rundir.IsDistributed(out) && !runs.Resumable(out): // its tasks have met, but not begun
		return nil
	case runs.Resumable(out):
		return failure.Usagef("%s already has a run: resume it with `%s`, or name another folder", platform.Quote(out), resumeCommand(out))
	}
	return failure.Usagef("--out %s: the folder is not empty: name one that is new or empty", platform.Quote(out))
}

// makeFolder makes the folder of a new run or sweep.
func (s *session) makeFolder(name string) (err error) {
	if s.Dir == "" {
		s.Dir, err = newFolder(name)
	} else {
		err = os.MkdirAll(s.Dir, 0o777)
	}
	if err != nil {
		return failure.Usagef("folder for the run: %w: name one that can be written with --out", err)
	}
	if s.Share == nil {
		return nil
	}
	if err := platform.CheckSecrets(s.Dir); err != nil { // while the folder is empty, so that the command can be repeated
		return fmt.Errorf("--share keeps keys in the run's folder, which --out names: %w", err)
	}
	return nil
}

// newFolder makes the first of runs/NAME-1, runs/NAME-2 and so on that does not exist. Making
// the folder claims it, so runs that start together get different ones.
func newFolder(name string) (string, error) {
	if err := os.MkdirAll(rundir.Runs, 0o777); err != nil {
		return "", err
	}
	name = strings.ReplaceAll(name, "/", "-") // as in vgg11/4
	for n := 1; ; n++ {
		dir := filepath.Join(rundir.Runs, fmt.Sprintf("%s-%d", name, n))
		if err := os.Mkdir(dir, 0o777); err == nil {
			return dir, nil
		} else if !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
}

package train

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/runs/protected"
	"convoy/internal/system/audience"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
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

// readersOf returns who may read a run or a sweep of these jobs in dir. The folder restricts all its files.
func readersOf(dir string, files ...job.File) audience.Audience {
	var sources []string
	for _, f := range files {
		sources = append(sources, prepare.Sources(f)...)
	}
	return audience.For(dir, sources...)
}

// makeFolder makes the folder of a new run, or of a sweep with these trials.
func (s *session) makeFolder(name string, files ...job.File) (err error) {
	readers := readersOf(cmp.Or(s.Dir, filepath.Join(rundir.Runs, "new")), files...)
	if s.Dir == "" {
		s.Dir, err = newFolder(name, readers)
	} else {
		err = namedFolder(filepath.Clean(s.Dir), readers)
	}
	if errors.Is(err, audience.ErrOpenFolder) {
		return failure.Usagef("--out %w: name a new folder, such as %s", err, platform.Quote(filepath.Join(s.Dir, "run")))
	} else if err != nil {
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

// namedFolder makes a folder, or restricts one that exists.
func namedFolder(dir string, readers audience.Audience) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o777); err != nil {
		return err
	}
	if err := readers.Mkdir(dir); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return readers.Restrict(dir)
}

// restrictOlderRun closes the folder of a resumed run to those who cannot read its data, if a release has made
// it that kept only the shards private. The permissions of other runs are the user's to change.
func restrictOlderRun(dir string, files ...job.File) {
	if audience.For(filepath.Join(dir, rundir.Report), rundir.Shards(dir)).IsOwner() && rundir.Exists(rundir.Shards(dir)) {
		_ = readersOf(dir, files...).Restrict(dir) // the run must go on, also in another user's folder
	}
}

// newFolder makes the first of runs/NAME-1, runs/NAME-2 and so on that does not exist. Making
// the folder claims it, so runs that start together get different ones.
func newFolder(name string, readers audience.Audience) (string, error) {
	if err := os.MkdirAll(rundir.Runs, 0o777); err != nil {
		return "", err
	}
	name = strings.ReplaceAll(name, "/", "-") // as in vgg11/4
	for n := 1; ; n++ {
		dir := filepath.Join(rundir.Runs, fmt.Sprintf("%s-%d", name, n))
		if err := readers.Mkdir(dir); err == nil {
			return dir, nil
		} else if !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
}

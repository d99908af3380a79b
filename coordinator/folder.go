package coordinator

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/runs/rundir"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps"
)

// lockFolder creates dir and locks it for this process. The kernel releases the lock when
// the process ends, however it ends. So a lock file that is left behind blocks nothing.
func lockFolder(dir string) (unlock func() error, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("run folder %s cannot be made: %w: choose a folder that you may write to", dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, rundir.Lock), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("run folder %s cannot be written: %w: choose a folder that you may write to", dir, err)
	}
	if err := platform.Lock(f); err != nil {
		holder := holderOf(f)
		err = errors.Join(err, f.Close())
		if errors.Is(err, platform.ErrLocked) {
			return nil, fmt.Errorf("run folder %s belongs to a running process (%s): stop it or choose another folder", dir, holder)
		}
		return nil, fmt.Errorf("run folder %s cannot be locked: %w: choose a folder on a local disk", dir, err)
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

// Other users of the machine may not read data sets, checkpoints and logs. The folder of
// `coordinator train` stays readable, so that its user can share the model, the result
// and plots, which need the names of the classes in data/manifests.
var (
	ownEntries  = []string{rundir.Lock, rundir.Identity, rundir.Data, rundir.Jobs, rundir.Raft, rundir.RaftSeal, rundir.Snapshots, rundir.Restored, rundir.Key, rundir.Authority, keys.RevokedFile, keys.SiteFile, "lost+found"}
	runsPrivate = []string{filepath.Join(rundir.Data, "shards"), rundir.Jobs, rundir.Raft, rundir.Snapshots}
)

// closeFolder keeps other users out of the run folder, whatever the umask.
func (c Config) closeFolder() error {
	if !c.InProcess {
		return host.Private(c.Dir, ownEntries...)
	}
	private := runsPrivate
	if _, err := os.Stat(filepath.Join(c.Dir, rundir.Cache)); err == nil { // only runs of earlier releases have one
		private = append(slices.Clip(private), rundir.Cache)
	}
	for _, name := range private {
		if err := host.Private(filepath.Join(c.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// Remains opens the data folder of a stopped coordinator and calls do with what it has of
// its cluster. It locks the folder for that time.
func Remains(dir string, do func(*ps.Remains) error) (err error) {
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("data folder: %w: name the folder that `coordinator serve` had as --store", err)
	}
	unlock, err := lockFolder(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	r, err := ps.OpenRemains(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	return do(r)
}

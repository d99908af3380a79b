package coordinator

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/formats/rundir"
	"convoy/internal/system/host"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/raftnode"
)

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
	if rundir.Exists(filepath.Join(c.Dir, rundir.Cache)) { // only runs of earlier releases have one
		private = append(slices.Clip(private), rundir.Cache)
	}
	for _, name := range private {
		if err := host.Private(filepath.Join(c.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// forgetTasks removes the replicas of an allocation that has ended from the log of its run. Their
// folders are gone. A step that only they had is computed again, with the same result.
func (c Config) forgetTasks() error {
	if !c.InProcess || len(c.Join) > 0 || !rundir.IsDistributed(c.Dir) {
		return nil
	}
	return ps.Isolate(c.Dir, raftnode.Member{ID: c.ID, Address: inProcessAddress, Voter: true})
}

// Remains opens the data folder of a stopped coordinator and calls do with what it has of
// its cluster. It locks the folder for that time.
func Remains(dir string, do func(*ps.Remains) error) (err error) {
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("data folder: %w: name the folder that `coordinator serve` had as --store", err)
	}
	unlock, err := rundir.LockFolder(dir)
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

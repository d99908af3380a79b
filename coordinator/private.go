package coordinator

import (
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/runs/rundir"
	"convoy/internal/system/host"
	"convoy/keys"
)

// Other users of the machine may not read data sets, checkpoints and logs. The folder of
// `coordinator train` stays readable, so that its user can share the model, the result
// and plots, which need the names of the classes in data/manifests.
var (
	ownEntries  = []string{rundir.Lock, rundir.Identity, rundir.Data, rundir.Jobs, rundir.Raft, rundir.RaftSeal, rundir.Snapshots, rundir.Restored, keys.RevokedFile, keys.SiteFile, "lost+found"}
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

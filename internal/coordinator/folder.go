package coordinator

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/formats/rundir"
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/system/host"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/raftnode"
)

// Other users of the host must not read datasets, checkpoints and logs. A coordinator's data folder,
// whose usual entries are knownDataFolderEntries, is private as a whole. The folder of `coordinator
// train` is open to those who can read its data, which package train decides. They do not need
// ownerOnlyRunSubfolders, where the Raft log may hold the cluster's keys.
var (
	knownDataFolderEntries = []string{rundir.Lock, rundir.Identity, rundir.Data, rundir.Jobs, rundir.Raft, rundir.RaftSeal, rundir.Snapshots, rundir.Restored, rundir.Key, rundir.Authority, keys.RevokedFile, keys.SiteFile, "lost+found"}
	ownerOnlyRunSubfolders = []string{rundir.Raft, rundir.Snapshots}
)

// restrictFolderPermissions denies other users of the host access to the data folder, whatever the
// umask. For a local run, it restricts only the private subfolders.
func (c Config) restrictFolderPermissions() error {
	if !c.InProcess {
		return host.Private(c.Dir, knownDataFolderEntries...)
	}
	private := ownerOnlyRunSubfolders
	if rundir.Exists(filepath.Join(c.Dir, rundir.Cache)) { // only the runs of older releases have a cache subfolder
		private = append(slices.Clip(private), rundir.Cache)
	}
	for _, name := range private {
		if err := host.Private(filepath.Join(c.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// becomeSoleMemberOnResume makes this coordinator the only Raft member when a distributed run is
// resumed. The other replicas ran in a scheduler allocation that has ended, and their data folders are
// gone. A step that only those replicas held is computed again, with the same result.
func (c Config) becomeSoleMemberOnResume() error {
	if !c.InProcess || len(c.Join) > 0 || !rundir.IsDistributed(c.Dir) {
		return nil
	}
	return ps.ForceSingleMemberCluster(c.Dir, raftnode.Member{ID: c.ID, Address: inProcessAddress, Voter: true})
}

// WithOfflineReplica opens the data folder of a stopped coordinator, and calls use with the cluster identity and
// the Raft state that the folder holds. The folder is locked until use returns.
func WithOfflineReplica(dir string, use func(*ps.OfflineReplica) error) (err error) {
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("data folder: %w: name the folder that `coordinator serve` had as --store", err)
	}
	unlock, err := folderlock.Take(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	r, err := ps.OpenOfflineReplica(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	return use(r)
}

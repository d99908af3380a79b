package ps

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"convoy/internal/cluster/rpc"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/platform"
)

// Identity is the content of a data folder's identity file, which says which
// replica and cluster the folder belongs to. It guards against starting a
// replica with the wrong folder, whose Raft log would contradict the cluster's.
type Identity struct {
	ReplicaID string `json:"replica"`
	// ClusterName is the name that the operator gave the cluster.
	ClusterName string `json:"cluster"`
	// ClusterUID is the cluster's unique ID, as the cluster's Raft log records it.
	ClusterUID string `json:"uid"`
}

func identityPath(dir string) string { return filepath.Join(dir, rundir.Identity) }

// ReadIdentity reads the identity file of the data folder dir, which names the
// folder's replica and cluster. It returns the zero Identity if the file does
// not exist.
func ReadIdentity(dir string) (Identity, error) {
	var id Identity
	err := platform.ReadJSON(identityPath(dir), &id)
	if errors.Is(err, fs.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, fmt.Errorf("read whose folder %s is: %w; give another folder if it is not this coordinator's", dir, err)
	}
	return id, nil
}

// hasJobFolders reports whether the data folder dir contains the files of at
// least one job.
func hasJobFolders(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, rundir.Jobs))
	return err == nil && len(entries) > 0
}

// identityFile keeps this replica's Identity (its replica ID, and its cluster's
// name and UID) in a file in the data folder, and caches it in memory. Any
// goroutine may read the cached value.
type identityFile struct {
	dataDir string
	// overridesUIDInRaftLog is true if the cluster UID in the identity file
	// takes precedence over an unrelated UID in the Raft log. Older releases
	// chose an unrelated UID at each disaster recovery, so the early entries of
	// their logs can have an obsolete UID.
	overridesUIDInRaftLog bool
	// current caches the Identity that the file on disk contains.
	current atomic.Pointer[Identity]
}

// clusterUID returns the cluster's unique ID, choosing between the ID in the
// identity file and uidInLog, the ID in the applied part of the Raft log. The
// file's ID is needed while the log is replayed: uidInLog may then be empty, or
// date from before a disaster recovery.
func (f *identityFile) clusterUID(uidInLog string) string {
	uidInFile := f.current.Load().ClusterUID
	if uidInLog == "" || rpc.IsSameOrLaterGeneration(uidInFile, uidInLog) {
		return uidInFile
	}
	if f.overridesUIDInRaftLog && uidInFile != "" && !rpc.IsSameOrLaterGeneration(uidInLog, uidInFile) {
		return uidInFile
	}
	return uidInLog
}

// write saves id in the data folder's identity file. It does nothing if id has
// no cluster UID, or if the file already contains id.
func (f *identityFile) write(id Identity) error {
	if id.ClusterUID == "" || *f.current.Load() == id {
		return nil
	}
	if err := WriteIdentity(f.dataDir, id); err != nil {
		return err
	}
	f.current.Store(&id)
	return nil
}

// WriteIdentity durably writes the identity file of the data folder dir, which
// names the folder's replica and cluster.
func WriteIdentity(dir string, id Identity) error {
	b, err := json.Marshal(id)
	if err != nil {
		return err
	}
	err = platform.WriteFile(identityPath(dir), append(b, '\n'), 0o600)
	if err == nil {
		err = failpoint.SyncFolder(dir)
	}
	if err != nil {
		return fmt.Errorf("write down whose folder %s is: %w; free the disk, and start this coordinator again", dir, err)
	}
	return nil
}

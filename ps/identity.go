package ps

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"convoy/cluster/lineage"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/platform"
)

// Identity says whose data a folder holds. A replica that joined a cluster with the folder
// of another one would bring a log that contradicts the cluster's.
type Identity struct {
	Replica string `json:"replica"`
	Cluster string `json:"cluster"` // the cluster's name
	UID     string `json:"uid"`     // as the cluster's log has it
}

func identityPath(dir string) string { return filepath.Join(dir, rundir.Identity) }

// ReadIdentity reads whose data folder dir is. It returns the zero Identity for a folder
// that does not say it.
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

// hasJobFolders reports whether a data folder has files of jobs.
func hasJobFolders(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, rundir.Jobs))
	return err == nil && len(entries) > 0
}

// identityFile keeps this replica's Identity in its data folder.
type identityFile struct {
	dir string
	// overridesUIDInRaftLog says that the folder is right if the log names a cluster of another origin. Earlier
	// releases drew a new origin at each recovery, so the start of their logs has another one.
	overridesUIDInRaftLog bool
	current               atomic.Pointer[Identity] // what the file says
}

// clusterUID returns the identity of the cluster, given that in the applied part of the log. While the log
// is replayed, that may be missing or of an earlier generation.
func (f *identityFile) clusterUID(uidInLog string) string {
	uidInFile := f.current.Load().UID
	if uidInLog == "" || lineage.Continues(uidInFile, uidInLog) {
		return uidInFile
	}
	if f.overridesUIDInRaftLog && uidInFile != "" && !lineage.Continues(uidInLog, uidInFile) {
		return uidInFile
	}
	return uidInLog
}

// write writes down whose folder this is, unless the file has it.
func (f *identityFile) write(id Identity) error {
	if id.UID == "" || *f.current.Load() == id {
		return nil
	}
	if err := WriteIdentity(f.dir, id); err != nil {
		return err
	}
	f.current.Store(&id)
	return nil
}

// WriteIdentity writes down whose data folder dir is.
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

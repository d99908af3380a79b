package coordinator

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/platform"
)

func TestAStoreThatCannotSyncFoldersIsRefused(t *testing.T) {
	dir := t.TempDir()
	for _, unsynced := range []string{dir, filepath.Join(dir, rundir.Raft)} {
		restore := platform.FailFolderSyncs(func(folder string) error {
			if folder == unsynced {
				return syscall.ENOTSUP
			}
			return nil
		})
		_, err := openFake(Config{Dir: dir, Listen: "127.0.0.1:0", Embedded: &embedded.Options{}})
		restore()
		if err == nil || !strings.Contains(err.Error(), disk.UnsyncedLog) {
			t.Errorf("if %s cannot be synced: %v", unsynced, err)
		}
	}
}

//go:build unix

package raftnode

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"convoy/internal/system/platform"
)

// newSegmentVFS returns the file system for raft-wal's segment files.
// raft-wal's default one fsyncs the folder itself, and fails on network shares
// that refuse that call.
func newSegmentVFS() types.VFS { return unixVFS{fs.New()} }

// unixVFS creates and deletes WAL segment files, and syncs their folder with
// platform.SyncFolder.
type unixVFS struct{ types.VFS }

// Create lets raft-wal preallocate the file, and then reopens it: the handle
// that raft-wal returns for a new file would fsync the folder in its first Sync.
func (v unixVFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	created, err := v.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	if err := created.Close(); err != nil {
		return nil, err
	}
	if err := platform.SyncFolder(dir); err != nil {
		return nil, err
	}
	return v.OpenWriter(dir, name)
}

func (unixVFS) Delete(dir, name string) error {
	if err := os.Remove(filepath.Join(dir, name)); err != nil {
		return err
	}
	return platform.SyncFolder(dir)
}

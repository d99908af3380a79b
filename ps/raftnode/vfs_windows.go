package raftnode

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// newSegmentVFS returns the file system for raft-wal's segment files.
// raft-wal's default one fsyncs the folder after creating or deleting a file,
// which fails on Windows.
func newSegmentVFS() types.VFS { return windowsVFS{fs.New()} }

// windowsVFS creates and deletes WAL segment files without an fsync of their
// folder.
type windowsVFS struct{ types.VFS }

func (windowsVFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (windowsVFS) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }

package raftnode

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// newSegmentVFS is the file system of raft-wal's files. raft-wal's own flushes the folder of a
// file that was created or removed, which Windows refuses.
func newSegmentVFS() types.VFS { return windowsVFS{fs.New()} }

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

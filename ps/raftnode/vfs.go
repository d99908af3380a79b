package raftnode

import (
	"path/filepath"

	"github.com/hashicorp/raft-wal/types"

	"convoy/internal/system/failpoint"
	"convoy/internal/system/platform"
)

// failpointVFS wraps the file system of raft-wal's segment files with
// failpoints, through which tests inject disk errors.
type failpointVFS struct{ types.VFS }

func (v failpointVFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	if err := failpoint.Disk(failpoint.Create, path); err != nil {
		return nil, err
	}
	f, err := v.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return &failpointSegmentFile{f, path}, nil
}

func (v failpointVFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := v.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &failpointSegmentFile{f, filepath.Join(dir, name)}, nil
}

// A failpointSegmentFile is a WAL segment file that is open for writing.
// Failpoints can make its writes and fsyncs fail.
type failpointSegmentFile struct {
	types.WritableFile
	path string
}

func (f *failpointSegmentFile) WriteAt(b []byte, offset int64) (int, error) {
	return failpoint.Half(f.path, b, func(b []byte) (int, error) { return f.WritableFile.WriteAt(b, offset) })
}

func (f *failpointSegmentFile) Sync() error {
	if err := failpoint.Disk(failpoint.Sync, f.path); err != nil {
		return err
	}
	return platform.ExplainSync(f.WritableFile.Sync())
}

package raftnode

import (
	"path/filepath"

	"github.com/hashicorp/raft-wal/types"

	"convoy/internal/system/failpoint"
)

// segments is the file system of raft-wal's files. Failpoints can make its disk fail.
type segments struct{ types.VFS }

func (s segments) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	if err := failpoint.Disk(failpoint.Create, path); err != nil {
		return nil, err
	}
	f, err := s.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return &writtenSegment{f, path}, nil
}

func (s segments) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := s.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &writtenSegment{f, filepath.Join(dir, name)}, nil
}

// writtenSegment is a file of the log that is open for writing.
type writtenSegment struct {
	types.WritableFile
	path string
}

func (f *writtenSegment) WriteAt(b []byte, at int64) (int, error) {
	return failpoint.Half(f.path, b, func(b []byte) (int, error) { return f.WritableFile.WriteAt(b, at) })
}

func (f *writtenSegment) Sync() error {
	if err := failpoint.Disk(failpoint.Sync, f.path); err != nil {
		return err
	}
	return f.WritableFile.Sync()
}

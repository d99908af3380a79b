//go:build unix

package raftnode

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
)

// raft-wal's own fsync of a folder would bypass the injected errors, and so miss the EIO.
func TestSegmentFilesOnAShareThatCannotSyncFolders(t *testing.T) {
	for answer, want := range map[error]error{syscall.EINVAL: nil, syscall.EIO: syscall.EIO} {
		dir, vfs := t.TempDir(), newSegmentVFS()
		restore := platform.FailFolderSyncs(func(string) error { return answer })
		f, created := vfs.Create(dir, "segment", 4096)
		if created == nil {
			created = errors.Join(f.Sync(), f.Close())
		}
		deleted := vfs.Delete(dir, "segment")
		restore()
		if !errors.Is(created, want) || !errors.Is(deleted, want) {
			t.Errorf("after %v, creating gives %v and deleting %v, want %v", answer, created, deleted, want)
		}
	}
}

// A failingSink imitates one of Raft's sinks whose Close fails.
type failingSink struct {
	raft.SnapshotSink
	err error
}

func (s failingSink) Close() error { return s.err }

func TestSnapshotsOnAShareThatCannotSyncFolders(t *testing.T) {
	dir, _ := writeSampleLog(t, false)
	folder := filepath.Join(dir, rundir.Snapshots)
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 1, newHCLogAdapter(zap.NewNop()))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path   string
		answer error
		fails  bool
		kept   int // of the two snapshots
	}{
		{folder, syscall.EIO, true, 2},
		{filepath.Join(folder, "new", "state.bin"), syscall.EINVAL, true, 2},
		{folder, syscall.EINVAL, false, 1},
	} {
		stopped := false
		store := &snapshotStore{files, dir, func(error) { stopped = true }}
		err := (&snapshotSink{failingSink{err: &fs.PathError{Op: "sync", Path: c.path, Err: c.answer}}, store}).Close()
		if explained := errors.As(err, new(platform.SyncError)); explained != c.fails || stopped != c.fails {
			t.Errorf("%v for %s: the error is %v, and the node stops: %t", c.answer, c.path, err, stopped)
		}
		if kept, _ := filepath.Glob(filepath.Join(folder, "*")); len(kept) != c.kept {
			t.Errorf("%v for %s: %q are kept, want %d", c.answer, c.path, kept, c.kept)
		}
	}
}

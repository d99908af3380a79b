package raftnode

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/platform"
)

// A snapshotStore wraps Raft's FileSnapshotStore, which has a checksum only of
// a snapshot's data. It prefixes the data with a checksum of the snapshot's
// metadata: the last index, the term and the Raft configuration.
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir string
	// onWriteFailure is called whenever a Raft snapshot cannot be written. The
	// callback must not block.
	onWriteFailure func(error)
}

const snapshotMagic = "convoy snapshot 1\n"

// snapshotHeaderBytes is the length of the header that precedes the FSM's data
// in a snapshot file.
const snapshotHeaderBytes = len(snapshotMagic) + len(digest.Sum{})

// snapshotHeader returns the header of a snapshot file: a magic string,
// followed by the SHA-256 of the snapshot's metadata.
func snapshotHeader(index, term uint64, c raft.Configuration, configurationIndex uint64) []byte {
	h := sha256.New()
	for _, v := range []uint64{index, term, configurationIndex} {
		h.Write(binary.LittleEndian.AppendUint64(nil, v)) // hash.Hash.Write never returns an error
	}
	h.Write(raft.EncodeConfiguration(c))
	return h.Sum([]byte(snapshotMagic))
}

// Create starts a new Raft snapshot, writes its checksum header, and returns
// the sink for the FSM's data.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := failpoint.Disk(failpoint.Create, s.dir); err != nil {
		return nil, s.reportWriteFailure(err)
	}
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, configurationIndex, trans)
	if err == nil {
		_, err = sink.Write(snapshotHeader(index, term, c, configurationIndex))
		if err != nil {
			err = errors.Join(err, sink.Cancel())
		}
	}
	if err != nil {
		return nil, s.reportWriteFailure(err)
	}
	return &snapshotSink{sink, s}, nil
}

func (s *snapshotStore) reportWriteFailure(err error) error {
	err = fmt.Errorf("write a Raft snapshot in %s: %w; free or repair the disk, and start this coordinator again", s.dir, err)
	s.onWriteFailure(err)
	return err
}

// A snapshotSink wraps Raft's SnapshotSink, and reports failed writes to the
// snapshot store's failure callback.
type snapshotSink struct {
	raft.SnapshotSink
	store *snapshotStore
}

func (s *snapshotSink) Write(b []byte) (int, error) {
	n, err := 0, failpoint.Disk(failpoint.Write, s.store.dir)
	if err == nil {
		n, err = s.SnapshotSink.Write(b)
	}
	if err != nil {
		err = s.store.reportWriteFailure(err)
	}
	return n, err
}

func (s *snapshotSink) Close() error {
	if err := failpoint.Disk(failpoint.Sync, s.store.dir); err != nil {
		return s.store.reportWriteFailure(errors.Join(err, s.Cancel()))
	}
	if err := s.store.finishAfterSyncFailure(s.SnapshotSink.Close()); err != nil {
		return s.store.reportWriteFailure(err)
	}
	return nil
}

// finishAfterSyncFailure takes the result of closing one of Raft's sinks, and
// treats a failed fsync as platform.SyncFolder and platform.ExplainSync do. Raft
// fsyncs the folder of the snapshots after the new one is complete and has its
// final name. If the file system refuses that call, the only step that Raft has
// skipped is the removal of old snapshots.
func (s *snapshotStore) finishAfterSyncFailure(err error) error {
	failed, hasPath := errors.AsType[*fs.PathError](err)
	switch {
	case !hasPath || failed.Op != "sync":
		return err
	case failed.Path == filepath.Join(s.dir, rundir.Snapshots) && platform.SyncRefused(err):
		return s.ReapSnapshots()
	}
	return platform.ExplainSync(err)
}

// List returns the metadata of the stored snapshots, newest first, without
// verifying their checksums. The sizes exclude the checksum header.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	for _, m := range list {
		m.Size -= int64(snapshotHeaderBytes)
	}
	return list, err
}

// Open returns a snapshot's metadata and a reader of its FSM data, or an error
// if the snapshot is corrupt.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, in, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, s.corruptSnapshotError(id, err)
	}
	header := make([]byte, snapshotHeaderBytes)
	info, err := os.Stat(filepath.Join(s.dir, rundir.Snapshots, id, "state.bin"))
	if err == nil {
		_, err = io.ReadFull(in, header)
	}
	if err == nil && (info.Size() != meta.Size || !bytes.Equal(header, snapshotHeader(meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex))) {
		err = errors.New("what it says of itself does not have the digest it was written with")
	}
	if err != nil {
		return nil, nil, s.corruptSnapshotError(id, errors.Join(err, in.Close()))
	}
	meta.Size -= int64(snapshotHeaderBytes)
	return meta, in, nil
}

// removeUnfinishedSnapshots deletes the temporary snapshot folders that a crash
// has left in the data folder dir.
func removeUnfinishedSnapshots(dir string) error {
	unfinished, err := fs.Glob(os.DirFS(dir), rundir.Snapshots+"/*.tmp")
	for _, name := range unfinished {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

func (s *snapshotStore) corruptSnapshotError(id string, err error) error {
	return fmt.Errorf("snapshot %s in %s: %w: it is damaged", id, s.dir, err)
}

// newestReadableIndex returns the last log index of the newest snapshot that is
// not corrupt, or 0 if there is none. It also returns the number of snapshots
// on disk, including corrupt ones.
func (s *snapshotStore) newestReadableIndex() (last uint64, snapshotCount int, err error) {
	// Glob through os.DirFS, because the data folder's path may contain
	// glob metacharacters.
	folders, err := fs.Glob(os.DirFS(s.dir), rundir.Snapshots+"/*-*-*[0-9]")
	if err != nil {
		return 0, 0, err
	}
	list, err := s.List()
	if err != nil {
		return 0, 0, fmt.Errorf("list the Raft snapshots in %s: %w", s.dir, err)
	}
	for _, m := range list {
		if _, in, err := s.Open(m.ID); err == nil {
			return m.Index, len(folders), in.Close()
		}
	}
	return 0, len(folders), nil
}

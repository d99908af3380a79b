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
)

// snapshotStore is Raft's store of snapshots in files. That has a checksum of a snapshot's
// content. This adds one of its description: its last entry, and the members at that time.
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir            string
	onWriteFailure func(error) // told of a snapshot that cannot be written; must not block
}

const snapshotMagic = "convoy snapshot 1\n"

// snapshotHeaderBytes is the length of the head before the content.
const snapshotHeaderBytes = len(snapshotMagic) + len(digest.Sum{})

// snapshotHeader returns the head of a snapshot, which has the checksum of its description.
func snapshotHeader(index, term uint64, c raft.Configuration, configurationIndex uint64) []byte {
	h := sha256.New()
	for _, v := range []uint64{index, term, configurationIndex} {
		h.Write(binary.LittleEndian.AppendUint64(nil, v)) // a hash never fails
	}
	h.Write(raft.EncodeConfiguration(c))
	return h.Sum([]byte(snapshotMagic))
}

// Create starts to write a snapshot.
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

// snapshotSink tells the store of writes that fail.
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
	if err := s.SnapshotSink.Close(); err != nil {
		return s.store.reportWriteFailure(err)
	}
	return nil
}

// List returns the snapshots, newest first, without looking into them.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	for _, m := range list {
		m.Size -= int64(snapshotHeaderBytes)
	}
	return list, err
}

// Open returns a snapshot, or an error if it is damaged.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, in, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, s.damageError(id, err)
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
		return nil, nil, s.damageError(id, errors.Join(err, in.Close()))
	}
	meta.Size -= int64(snapshotHeaderBytes)
	return meta, in, nil
}

// removeUnfinishedSnapshots removes the snapshots in dir that a crash interrupted.
func removeUnfinishedSnapshots(dir string) error {
	unfinished, err := fs.Glob(os.DirFS(dir), rundir.Snapshots+"/*.tmp")
	for _, name := range unfinished {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

func (s *snapshotStore) damageError(id string, err error) error {
	return fmt.Errorf("snapshot %s in %s: %w: it is damaged", id, s.dir, err)
}

// newestReadableIndex is the last entry of the newest snapshot that can be read, 0 without
// one; found is how many there are on disk.
func (s *snapshotStore) newestReadableIndex() (last uint64, found int, err error) {
	folders, err := fs.Glob(os.DirFS(s.dir), rundir.Snapshots+"/*-*-*[0-9]") // s.dir may contain characters of patterns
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

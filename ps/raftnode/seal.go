package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"github.com/zeebo/xxh3"

	"convoy/digest"
	"convoy/internal/system/failpoint"
)

// integrityFile is a small file beside the Raft log that helps to detect damage. It has the number
// of the last entry, because a damaged tail looks like one that was never written. It also
// has the digest of the log's index, a database whose pages have no checksums.
//
// The seal never claims too much. The last entry is noted once it is durable, and lowered,
// durably, before entries are deleted. While the index is written, the seal says that its
// digest is unknown. So the seal fits the log after a crash at any point. A damaged seal is
// replaced, because it does not mean that the log is damaged.
type integrityFile struct {
	path   string
	file   failpoint.File
	metaDB metadb.BoltMetaDB
	// metaDBPath is the file of the index.
	metaDBPath string

	mu            sync.Mutex
	lastLogIndex  uint64     // index of the last entry
	digestIsValid bool       // sum is the index's digest
	metaDBDigest  digest.Sum // of the index's file
}

const (
	integrityFileSuffix = ".seal"
	integrityFileMagic  = "convoy seal 1\n\x00\x00"
	integrityFileBytes  = len(integrityFileMagic) + 8 + 8 + len(digest.Sum{}) + 8
)

// openIntegrityFile reads the seal at path, or creates one, and compares the index with it.
func openIntegrityFile(path, metaDBPath string) (*integrityFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	integrity := &integrityFile{path: path, file: failpoint.File{File: f}, metaDBPath: metaDBPath}
	if err := integrity.loadAndVerify(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return integrity, nil
}

func (f *integrityFile) loadAndVerify() error {
	b := make([]byte, integrityFileBytes)
	if _, err := f.file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	body := b[:integrityFileBytes-8]
	if string(b[:len(integrityFileMagic)]) != integrityFileMagic || xxh3.Hash(body) != binary.LittleEndian.Uint64(b[len(body):]) {
		return f.write(true) // it is new or damaged
	}
	fields := b[len(integrityFileMagic):]
	f.lastLogIndex = binary.LittleEndian.Uint64(fields)
	f.digestIsValid = binary.LittleEndian.Uint64(fields[8:]) == 1
	copy(f.metaDBDigest[:], fields[16:])
	have, err := f.hashMetaDB()
	if errors.Is(err, fs.ErrNotExist) && (f.digestIsValid || f.lastLogIndex > 0) {
		return fmt.Errorf("%s is gone", f.metaDBPath)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f.digestIsValid && have != f.metaDBDigest {
		return fmt.Errorf("%s does not have the digest it was written with: it is damaged", f.metaDBPath)
	}
	return nil
}

func (f *integrityFile) hashMetaDB() (digest.Sum, error) {
	b, err := os.ReadFile(f.metaDBPath)
	return digest.Of(b), err
}

// write writes the seal. With sync, the seal is durable when write returns.
func (f *integrityFile) write(sync bool) error {
	b := append(make([]byte, 0, integrityFileBytes), integrityFileMagic...)
	b = binary.LittleEndian.AppendUint64(b, f.lastLogIndex)
	clean := uint64(0)
	if f.digestIsValid {
		clean = 1
	}
	b = append(binary.LittleEndian.AppendUint64(b, clean), f.metaDBDigest[:]...)
	b = binary.LittleEndian.AppendUint64(b, xxh3.Hash(b))
	_, err := f.file.WriteAt(b, 0)
	if err == nil && sync {
		err = f.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	return nil
}

// setLastLogIndex notes the last entry of the log.
func (f *integrityFile) setLastLogIndex(last uint64, sync bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastLogIndex = last
	return f.write(sync)
}

// trackMetaDBWrite calls do, which writes the index, and then notes the index's digest.
func (f *integrityFile) trackMetaDBWrite(do func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.digestIsValid = false
	if err := f.write(true); err != nil {
		return err
	}
	err := failpoint.Disk(failpoint.Write, f.metaDBPath)
	if err == nil {
		err = do()
	}
	if err == nil {
		err = failpoint.Disk(failpoint.Sync, f.metaDBPath)
	}
	if err != nil {
		return err
	}
	if f.metaDBDigest, err = f.hashMetaDB(); err != nil {
		return err
	}
	f.digestIsValid = true
	return f.write(false)
}

func (f *integrityFile) close() error { return f.file.Close() }

// trackedMetaStore is raft-wal's index. The seal notes each write.
type trackedMetaStore struct{ integrity *integrityFile }

// Load opens the index, or creates it.
func (m *trackedMetaStore) Load(dir string) (state types.PersistentState, err error) {
	if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); err == nil {
		return m.integrity.metaDB.Load(dir)
	}
	err = m.integrity.trackMetaDBWrite(func() (err error) {
		if err = createMetaDB(dir); err == nil {
			state, err = m.integrity.metaDB.Load(dir)
		}
		return err
	})
	return state, err
}

// CommitState writes the list of segments.
func (m *trackedMetaStore) CommitState(state types.PersistentState) error {
	return m.integrity.trackMetaDBWrite(func() error { return m.integrity.metaDB.CommitState(state) })
}

// GetStable reads a value.
func (m *trackedMetaStore) GetStable(key []byte) ([]byte, error) {
	return m.integrity.metaDB.GetStable(key)
}

// SetStable writes a value.
func (m *trackedMetaStore) SetStable(key, value []byte) error {
	return m.integrity.trackMetaDBWrite(func() error { return m.integrity.metaDB.SetStable(key, value) })
}

// Close closes the index.
func (m *trackedMetaStore) Close() error { return m.integrity.metaDB.Close() }

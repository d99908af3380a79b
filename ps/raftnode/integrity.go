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
	"convoy/internal/system/bounded"
	"convoy/internal/system/failpoint"
)

// A logIntegrityFile is a small file beside the Raft log that helps to detect
// corruption. It records the last log index, because a corrupt tail looks like
// a tail that was never written. It also records the digest of raft-wal's
// metadata database, whose pages have no checksums. mu guards the recorded
// values.
//
// The file never claims more than the log holds. The last index is raised only
// after the entry is durable, and is lowered durably before entries are
// deleted. While the metadata database is being written, the file marks its
// digest as invalid. So the file is consistent with the log after a crash at
// any point. A corrupt integrity file is replaced, because it does not imply
// that the log is corrupt.
type logIntegrityFile struct {
	path   string
	file   failpoint.File
	metaDB metadb.BoltMetaDB
	// metaDBPath is the path of raft-wal's metadata database.
	metaDBPath string

	mu sync.Mutex
	// lastDurableLogIndex is an index up to which the Raft log is known to be durable.
	// A log that ends before this index has lost entries.
	lastDurableLogIndex uint64
	// metaDBDigestIsCurrent is true if metaDBDigest describes the current metadata
	// database. It is false during a write to that database, and in a new
	// integrity file.
	metaDBDigestIsCurrent bool
	// metaDBDigest is the digest of raft-wal's metadata database file after its
	// last completed write.
	metaDBDigest digest.Sum
}

const (
	integrityFileSuffix = ".seal"
	integrityFileMagic  = "convoy seal 1\n\x00\x00"
	integrityFileBytes  = len(integrityFileMagic) + 8 + 8 + len(digest.Sum{}) + 8
)

// openIntegrityFile reads or creates the Raft log's integrity file at path. It
// returns an error if the metadata database at metaDBPath is missing or does
// not match the recorded digest.
func openIntegrityFile(path, metaDBPath string) (*logIntegrityFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	integrity := &logIntegrityFile{path: path, file: failpoint.File{File: f}, metaDBPath: metaDBPath}
	if err := integrity.loadAndVerify(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return integrity, nil
}

func (f *logIntegrityFile) loadAndVerify() error {
	b := make([]byte, integrityFileBytes)
	if _, err := f.file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	body := b[:integrityFileBytes-8]
	if string(b[:len(integrityFileMagic)]) != integrityFileMagic || xxh3.Hash(body) != binary.LittleEndian.Uint64(b[len(body):]) {
		// The integrity file is new or corrupt, so overwrite it with an empty
		// record.
		return f.write(true)
	}
	fields := b[len(integrityFileMagic):]
	f.lastDurableLogIndex = binary.LittleEndian.Uint64(fields)
	f.metaDBDigestIsCurrent = binary.LittleEndian.Uint64(fields[8:]) == 1
	copy(f.metaDBDigest[:], fields[16:])
	actualDigest, err := f.hashMetaDB()
	if errors.Is(err, fs.ErrNotExist) && (f.metaDBDigestIsCurrent || f.lastDurableLogIndex > 0) {
		return fmt.Errorf("%s is gone", f.metaDBPath)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f.metaDBDigestIsCurrent && actualDigest != f.metaDBDigest {
		return fmt.Errorf("%s does not have the digest it was written with: it is damaged", f.metaDBPath)
	}
	return nil
}

func (f *logIntegrityFile) hashMetaDB() (digest.Sum, error) {
	b, err := bounded.ReadFile(f.metaDBPath, bounded.Large())
	return digest.Of(b), err
}

// write stores the last log index and the metadata digest in the integrity
// file, with a checksum. If fsync is true, write also fsyncs the file.
func (f *logIntegrityFile) write(fsync bool) error {
	b := append(make([]byte, 0, integrityFileBytes), integrityFileMagic...)
	b = binary.LittleEndian.AppendUint64(b, f.lastDurableLogIndex)
	digestIsValid := uint64(0)
	if f.metaDBDigestIsCurrent {
		digestIsValid = 1
	}
	b = append(binary.LittleEndian.AppendUint64(b, digestIsValid), f.metaDBDigest[:]...)
	b = binary.LittleEndian.AppendUint64(b, xxh3.Hash(b))
	_, err := f.file.WriteAt(b, 0)
	if err == nil && fsync {
		err = f.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	return nil
}

// setLastDurableLogIndex records the index of the Raft log's last entry in the
// integrity file. If fsync is true, it also fsyncs the file.
func (f *logIntegrityFile) setLastDurableLogIndex(last uint64, fsync bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastDurableLogIndex = last
	return f.write(fsync)
}

// trackMetaDBWrite runs write, which writes to raft-wal's metadata database. It
// durably marks the recorded digest of the database as invalid before the
// write, and records the new digest afterwards.
func (f *logIntegrityFile) trackMetaDBWrite(write func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.metaDBDigestIsCurrent = false
	if err := f.write(true); err != nil {
		return err
	}
	err := failpoint.Disk(failpoint.Write, f.metaDBPath)
	if err == nil {
		err = write()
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
	f.metaDBDigestIsCurrent = true
	return f.write(false)
}

func (f *logIntegrityFile) close() error { return f.file.Close() }

// A checksummedMetaStore is raft-wal's MetaStore, which holds the segment list and
// Raft's stable keys. It updates the database's digest in the integrity file
// after each write.
type checksummedMetaStore struct{ integrityFile *logIntegrityFile }

// Load opens the metadata database in dir, creating it if necessary, and
// returns the WAL's list of segments.
func (m *checksummedMetaStore) Load(dir string) (state types.PersistentState, err error) {
	if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); err == nil {
		return m.integrityFile.metaDB.Load(dir)
	}
	err = m.integrityFile.trackMetaDBWrite(func() (err error) {
		if err = createMetaDB(dir); err == nil {
			state, err = m.integrityFile.metaDB.Load(dir)
		}
		return err
	})
	return state, err
}

// CommitState writes the WAL's list of segments to the metadata database.
func (m *checksummedMetaStore) CommitState(state types.PersistentState) error {
	return m.integrityFile.trackMetaDBWrite(func() error { return m.integrityFile.metaDB.CommitState(state) })
}

// GetStable reads a key of Raft's stable store from the metadata database.
func (m *checksummedMetaStore) GetStable(key []byte) ([]byte, error) {
	return m.integrityFile.metaDB.GetStable(key)
}

// SetStable writes a key of Raft's stable store to the metadata database.
func (m *checksummedMetaStore) SetStable(key, value []byte) error {
	return m.integrityFile.trackMetaDBWrite(func() error { return m.integrityFile.metaDB.SetStable(key, value) })
}

// Close closes raft-wal's metadata database.
func (m *checksummedMetaStore) Close() error { return m.integrityFile.metaDB.Close() }

package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"

	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/zeebo/xxh3"
)

// A logStore is Raft's LogStore and StableStore. It wraps raft-wal, which
// trusts its disk, with checks that detect corruption. Each entry has a
// checksum, which is verified on every read, and for all entries when the log
// is opened. A logIntegrityFile beside the log records the last log index and the
// digest of raft-wal's metadata database.
//
// A logStore is safe for concurrent use, and mu serialises its writes. After
// one write has failed, all later writes fail too: the kernel may have dropped
// the data that it could not write, so a later success would prove nothing.
type logStore struct {
	*raftwal.WAL
	dir           string
	integrityFile *logIntegrityFile
	// onWriteFailure is called with the error of the first failed write to the
	// Raft log. The callback must not block.
	onWriteFailure func(error)
	// quiescence is the node's idle mode, in which the leader sends fewer RPCs.
	// It is kept in the log store because every appended entry ends that mode.
	quiescence quiescence

	mu sync.Mutex
	// writeErr is the error of the first failed write to the Raft log, or nil.
	writeErr error

	haltOnce sync.Once
	// raftHalted is closed when a failed write of the current term has
	// terminated one of Raft's goroutines (see SetUint64). Pending Raft futures
	// may then never complete.
	raftHalted chan struct{}
}

// openLog opens the Raft log in dir and verifies every entry. It returns an
// error if any file is corrupt, and does not repair corruption.
func openLog(dir string, logger *hclogAdapter, onWriteFailure func(error)) (_ *logStore, err error) {
	integrity, err := openIntegrityFile(dir+integrityFileSuffix, filepath.Join(dir, metadb.FileName))
	if err != nil {
		return nil, err
	}
	meta := &checksummedMetaStore{integrityFile: integrity}
	l := &logStore{dir: dir, integrityFile: integrity, onWriteFailure: onWriteFailure, raftHalted: make(chan struct{})}
	// If its files are corrupt, raft-wal may read beyond the end of a
	// memory-mapped file. Turn that fault into a panic that can be recovered.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("its files are damaged: %v", p)
		}
		if err != nil {
			err = errors.Join(err, closePartlyOpenedLog(l, meta))
		}
	}()
	if err := finishSegmentRotation(dir, meta); err != nil {
		return nil, err
	}
	l.WAL, err = raftwal.Open(dir, raftwal.WithMetaStore(meta), raftwal.WithSegmentFiler(segment.NewFiler(dir, failpointVFS{newSegmentVFS()})), raftwal.WithSegmentSize(walSegmentBytes), raftwal.WithLogger(logger.Named("wal")))
	if err != nil {
		return nil, err
	}
	return l, l.verifyEntries()
}

// closePartlyOpenedLog closes the WAL, the metadata database and the integrity
// file after openLog has failed.
func closePartlyOpenedLog(l *logStore, meta *checksummedMetaStore) (err error) {
	if l.WAL != nil {
		err = l.WAL.Close()
	}
	return errors.Join(err, meta.Close(), l.integrityFile.close())
}

// verifyEntries verifies the checksum of every log entry. It also detects a
// truncated log, by comparing the last index with the one that the integrity
// file has recorded.
func (l *logStore) verifyEntries() error {
	first, last, err := l.indexRange()
	if err != nil {
		return err
	}
	if last < l.integrityFile.lastDurableLogIndex {
		return fmt.Errorf("it ends with entry %d, and entry %d was in it: its tail is damaged", last, l.integrityFile.lastDurableLogIndex)
	}
	for i := first; i <= last && last > 0; i++ {
		if err := l.GetLog(i, new(raft.Log)); err != nil {
			return err
		}
	}
	return l.integrityFile.setLastDurableLogIndex(last, false)
}

func (l *logStore) indexRange() (first, last uint64, err error) {
	if first, err = l.FirstIndex(); err == nil {
		last, err = l.LastIndex()
	}
	return first, last, err
}

// entryChecksumBytes is the length of the checksum that is appended to the
// Extensions field of each stored log entry.
const entryChecksumBytes = 8

// entryChecksum returns the checksum of a Raft log entry with the given
// extensions. It covers every field except the AppendedAt timestamp.
func entryChecksum(e *raft.Log, extensions []byte) uint64 {
	b := make([]byte, 0, 3*8+8+len(e.Data)+len(extensions))
	for _, v := range []uint64{e.Index, e.Term, uint64(e.Type), uint64(len(e.Data))} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return xxh3.Hash(append(append(b, e.Data...), extensions...))
}

// GetLog reads the log entry at index into e, verifies the entry's checksum,
// and strips the checksum from e.Extensions.
func (l *logStore) GetLog(index uint64, e *raft.Log) error {
	if err := l.WAL.GetLog(index, e); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		return fmt.Errorf("entry %d of the Raft log in %s: %w", index, l.dir, err)
	}
	n := len(e.Extensions) - entryChecksumBytes
	if n < 0 || e.Index != index || binary.LittleEndian.Uint64(e.Extensions[n:]) != entryChecksum(e, e.Extensions[:n]) {
		return fmt.Errorf("entry %d of the Raft log in %s does not have the checksum it was written with: it is damaged", index, l.dir)
	}
	e.Extensions = e.Extensions[:n:n]
	if n == 0 {
		e.Extensions = nil
	}
	return nil
}

// StoreLog durably appends one entry to the Raft log.
func (l *logStore) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs appends entries to the Raft log, each with a checksum. The entries
// are durable when StoreLogs returns.
func (l *logStore) StoreLogs(entries []*raft.Log) error {
	l.quiescence.end()
	checksummed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		s := *e
		s.Extensions = binary.LittleEndian.AppendUint64(append(make([]byte, 0, len(e.Extensions)+entryChecksumBytes), e.Extensions...), entryChecksum(e, e.Extensions))
		checksummed[i] = &s
	}
	return l.writeUnlessFailed(func() error {
		if err := l.WAL.StoreLogs(checksummed); err != nil || len(entries) == 0 {
			return err
		}
		return l.integrityFile.setLastDurableLogIndex(entries[len(entries)-1].Index, false)
	})
}

// DeleteRange deletes the log entries from low to high, inclusive. The range
// must be a prefix or a suffix of the log.
func (l *logStore) DeleteRange(low, high uint64) error {
	return l.writeUnlessFailed(func() error {
		first, last, err := l.indexRange()
		if err != nil {
			return err
		}
		// The log's tail is being deleted. Lower the last index in the
		// integrity file first, so that the shorter log does not look truncated
		// after a crash.
		if high >= last && low <= last {
			newLast := low - 1
			if low <= first {
				newLast = 0
			}
			if err := l.integrityFile.setLastDurableLogIndex(newLast, true); err != nil {
				return err
			}
		}
		return l.WAL.DeleteRange(low, high)
	})
}

// Set stores a key and its value in Raft's stable store.
func (l *logStore) Set(key, value []byte) error {
	return l.writeUnlessFailed(func() error { return l.WAL.Set(key, value) })
}

// currentTermKey is the key under which hashicorp/raft keeps the current term
// in its stable store. Raft cannot continue if a write of this key fails.
const currentTermKey = "CurrentTerm"

// SetUint64 stores a number in Raft's stable store. hashicorp/raft panics if it
// cannot store a new term, which would crash the process. So if a write of the
// term fails, SetUint64 terminates the calling goroutine instead of returning.
// The Raft node then stays halted, and the replica shuts down as after any
// other disk failure.
func (l *logStore) SetUint64(key []byte, value uint64) error {
	err := l.writeUnlessFailed(func() error { return l.WAL.SetUint64(key, value) })
	if err != nil && string(key) == currentTermKey {
		l.haltOnce.Do(func() { close(l.raftHalted) })
		runtime.Goexit()
	}
	return err
}

// writeUnlessFailed runs the given disk write under the store's lock, unless an earlier
// write has failed. It reports the first failure to onWriteFailure, and returns
// that error for all later writes.
func (l *logStore) writeUnlessFailed(write func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writeErr != nil {
		return l.writeErr
	}
	if err := write(); err != nil {
		l.writeErr = fmt.Errorf("write the Raft log in %s: %w; free or repair the disk, and start this coordinator again", l.dir, err)
		l.onWriteFailure(l.writeErr)
	}
	return l.writeErr
}

// undoPartialBootstrap resets the term to 0 if the process crashed in the
// middle of Raft's bootstrap. Bootstrap first writes term 1, and then the first
// log entry, which lists the voters. With only the term on disk, Raft would
// consider the group bootstrapped and this node no member of it. The reset is
// safe: no other node can know of term 1, because the first leader has a later
// term.
func (l *logStore) undoPartialBootstrap() error {
	last, err := l.LastIndex()
	if err != nil || last > 0 {
		return err
	}
	if term, err := l.GetUint64([]byte(currentTermKey)); err != nil || term != 1 {
		// The stored term is not 1, so Raft's bootstrap either never started or
		// has finished.
		return nil
	}
	return l.SetUint64([]byte(currentTermKey), 0)
}

// firstWriteError returns the error of the first failed write to the Raft log,
// or nil if no write has failed.
func (l *logStore) firstWriteError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writeErr
}

func (l *logStore) Close() error {
	return errors.Join(l.WAL.Close(), l.integrityFile.metaDB.Close(), l.integrityFile.close())
}

// checkNoGapAfterSnapshot returns the last index of the newest readable snapshot
// and the last index of the log. It returns an error if entries are missing
// between the snapshot and the start of the log, or if the log is empty and
// every snapshot is corrupt.
func (l *logStore) checkNoGapAfterSnapshot(snapshots *snapshotStore) (snapshotIndex, lastLogIndex uint64, err error) {
	first, lastLogIndex, err := l.indexRange()
	if err != nil {
		return 0, 0, err
	}
	snapshotIndex, snapshotCount, err := snapshots.newestReadableIndex()
	if err != nil {
		return 0, 0, err
	}
	hasGapAfterSnapshot := lastLogIndex > 0 && first > snapshotIndex+1
	hasOnlyDamagedSnapshots := lastLogIndex == 0 && snapshotIndex == 0 && snapshotCount > 0
	if hasGapAfterSnapshot || hasOnlyDamagedSnapshots {
		return 0, 0, fmt.Errorf("the log in %s begins with entry %d, and of %d snapshots the newest that can be read ends with entry %d: a snapshot is damaged or gone", l.dir, first, snapshotCount, snapshotIndex)
	}
	return snapshotIndex, lastLogIndex, nil
}

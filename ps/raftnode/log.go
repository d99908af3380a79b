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

// logStore is raft-wal with checks that detect damage, because raft-wal trusts its disk.
// Each entry has a checksum, which is compared when the entry is read, and for all entries
// when the log is opened. A seal beside the log knows how far it went and what its index
// held.
//
// A write that fails is final. The system may have dropped data that it could not write, so
// that a later success would prove nothing.
type logStore struct {
	*raftwal.WAL
	dir            string
	integrity      *integrityFile
	onWriteFailure func(error) // told of the first write that fails; must not block
	quiescence     quiescence  // each new entry ends it

	mu       sync.Mutex
	writeErr error // the error of the first failed write

	haltOnce sync.Once
	halted   chan struct{} // closed once Raft may not answer any more, see SetUint64
}

// openLog opens the log in dir and reads all of it. It returns an error if anything is
// damaged, and repairs nothing.
func openLog(dir string, logger *hclogAdapter, onWriteFailure func(error)) (_ *logStore, err error) {
	integrity, err := openIntegrityFile(dir+integrityFileSuffix, filepath.Join(dir, metadb.FileName))
	if err != nil {
		return nil, err
	}
	meta := &trackedMetaStore{integrity: integrity}
	l := &logStore{dir: dir, integrity: integrity, onWriteFailure: onWriteFailure, halted: make(chan struct{})}
	// With damaged files, raft-wal may read beyond the end of a mapped one.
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

// closePartlyOpenedLog closes what openLog had opened when it failed.
func closePartlyOpenedLog(l *logStore, meta *trackedMetaStore) (err error) {
	if l.WAL != nil {
		err = l.WAL.Close()
	}
	return errors.Join(err, meta.Close(), l.integrity.close())
}

// verifyEntries reads every entry, and compares the last one with the seal.
func (l *logStore) verifyEntries() error {
	first, last, err := l.indexRange()
	if err != nil {
		return err
	}
	if last < l.integrity.lastLogIndex {
		return fmt.Errorf("it ends with entry %d, and entry %d was in it: its tail is damaged", last, l.integrity.lastLogIndex)
	}
	for i := first; i <= last && last > 0; i++ {
		if err := l.GetLog(i, new(raft.Log)); err != nil {
			return err
		}
	}
	return l.integrity.setLastLogIndex(last, false)
}

func (l *logStore) indexRange() (first, last uint64, err error) {
	if first, err = l.FirstIndex(); err == nil {
		last, err = l.LastIndex()
	}
	return first, last, err
}

// entryChecksumBytes is the length of the checksum at the end of an entry's extensions.
const entryChecksumBytes = 8

// entryChecksum covers all of an entry but its time.
func entryChecksum(e *raft.Log, extensions []byte) uint64 {
	b := make([]byte, 0, 3*8+8+len(e.Data)+len(extensions))
	for _, v := range []uint64{e.Index, e.Term, uint64(e.Type), uint64(len(e.Data))} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return xxh3.Hash(append(append(b, e.Data...), extensions...))
}

// GetLog reads an entry and compares it with its checksum.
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

// StoreLog appends an entry.
func (l *logStore) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs appends entries with their checksums. They are durable when it returns.
func (l *logStore) StoreLogs(entries []*raft.Log) error {
	l.quiescence.end()
	checksummed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		s := *e
		s.Extensions = binary.LittleEndian.AppendUint64(append(make([]byte, 0, len(e.Extensions)+entryChecksumBytes), e.Extensions...), entryChecksum(e, e.Extensions))
		checksummed[i] = &s
	}
	return l.guardWrite(func() error {
		if err := l.WAL.StoreLogs(checksummed); err != nil || len(entries) == 0 {
			return err
		}
		return l.integrity.setLastLogIndex(entries[len(entries)-1].Index, false)
	})
}

// DeleteRange deletes the beginning or the end of the log.
func (l *logStore) DeleteRange(low, high uint64) error {
	return l.guardWrite(func() error {
		first, last, err := l.indexRange()
		if err != nil {
			return err
		}
		if high >= last && low <= last { // the end is deleted, so the seal must not expect it
			newLast := low - 1
			if low <= first {
				newLast = 0
			}
			if err := l.integrity.setLastLogIndex(newLast, true); err != nil {
				return err
			}
		}
		return l.WAL.DeleteRange(low, high)
	})
}

// Set stores a value.
func (l *logStore) Set(key, value []byte) error {
	return l.guardWrite(func() error { return l.WAL.Set(key, value) })
}

// currentTermKey is the key of the term. Raft cannot go on if it is not stored.
const currentTermKey = "CurrentTerm"

// SetUint64 stores a number. hashicorp/raft panics if a new term cannot be stored, which
// would end the process. So SetUint64 ends the calling goroutine instead. The node then does
// nothing more, and the replica stops as after any other fault of its disk.
func (l *logStore) SetUint64(key []byte, value uint64) error {
	err := l.guardWrite(func() error { return l.WAL.SetUint64(key, value) })
	if err != nil && string(key) == currentTermKey {
		l.haltOnce.Do(func() { close(l.halted) })
		runtime.Goexit()
	}
	return err
}

// guardWrite makes a write, unless an earlier one has failed.
func (l *logStore) guardWrite(do func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writeErr != nil {
		return l.writeErr
	}
	if err := do(); err != nil {
		l.writeErr = fmt.Errorf("write the Raft log in %s: %w; free or repair the disk, and start this coordinator again", l.dir, err)
		l.onWriteFailure(l.writeErr)
	}
	return l.writeErr
}

// undoPartialBootstrap undoes the first half of beginning a group, if the process died between the two:
// term 1 without the first entry, which lists the voters. With only the term, Raft would
// take the group for begun, and this node for no member of it. No other node can know of
// term 1, because the first leader has a later one.
func (l *logStore) undoPartialBootstrap() error {
	last, err := l.LastIndex()
	if err != nil || last > 0 {
		return err
	}
	if term, err := l.GetUint64([]byte(currentTermKey)); err != nil || term != 1 {
		return nil // nothing was begun, or more than the first half
	}
	return l.SetUint64([]byte(currentTermKey), 0)
}

// firstWriteError is the error of the first write that failed, nil without one.
func (l *logStore) firstWriteError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writeErr
}

func (l *logStore) Close() error {
	return errors.Join(l.WAL.Close(), l.integrity.metaDB.Close(), l.integrity.close())
}

// checkSnapshotCoverage returns the last entry of the newest readable snapshot, and that of the log. It
// returns an error if entries between the two are missing.
func (l *logStore) checkSnapshotCoverage(snapshots *snapshotStore) (newest, last uint64, err error) {
	first, last, err := l.indexRange()
	if err != nil {
		return 0, 0, err
	}
	newest, found, err := snapshots.newestReadableIndex()
	if err != nil {
		return 0, 0, err
	}
	if (last > 0 && first > newest+1) || (last == 0 && newest == 0 && found > 0) {
		return 0, 0, fmt.Errorf("the log in %s begins with entry %d, and of %d snapshots the newest that can be read ends with entry %d: a snapshot is damaged or gone", l.dir, first, found, newest)
	}
	return newest, last, nil
}

package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"sync"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/system/failpoint"
)

// A ledger file starts with a header: fileMagic, the initial value of the result chain, and the xxh3 checksum
// of both. Each following record has the length of its row (4 bytes), the row's xxh3 checksum (8 bytes) and
// the row as protobuf. All numbers are little-endian.
const (
	fileMagic        = "convoy ledger 1\n"
	headerSize       = len(fileMagic) + len(digest.Sum{}) + 8
	recordPrefixSize = 4 + 8
	// maxRowBytes limits the encoded size of one ledger row. A larger length
	// prefix counts as damage, so a corrupt file cannot cause a huge
	// allocation.
	maxRowBytes = 1 << 20
)

// ledgerFile is the subset of *os.File that a Ledger uses. Tests substitute a disk that fails.
type ledgerFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error
}

// ErrDamaged means that the ledger file was modified or corrupted in a way that a crash cannot explain.
var ErrDamaged = errors.New("the file is damaged; move it away, and its rows are fetched from the other replicas")

// ErrDiskWrite means that a write failed because the disk is full or broken. Rows that were appended earlier are
// still in the ledger.
var ErrDiskWrite = errors.New("free or repair the disk, and start again")

// A Ledger is the open, append-only file with one row for each committed step of a job. It is safe for
// concurrent use. Its rows start at step 0, have no gaps, and continue both hash chains.
type Ledger struct {
	path               string
	initialChainHash   digest.Sum
	truncatedTailBytes int64

	// mu guards the Ledger's fields below, and serialises writes to the ledger
	// file.
	mu   sync.Mutex
	file ledgerFile
	// rowOffsets holds the file offset of each ledger row, followed by the
	// offset of the end of the file.
	rowOffsets []int64
	// tailVerifier holds the state of both hash chains after the ledger's last
	// row. Append checks new rows against it.
	tailVerifier chainVerifier
	// fatalErr is the error that all further writes to the ledger return. Close
	// sets it, and so does a failed write that may have damaged the file.
	fatalErr error
}

// Open opens the ledger at path, and creates it if necessary. initialChain is
// the initial value of the job's result chain (the running hash of its
// gradients), which must match the file's header. If initialChain is zero, Open
// accepts any existing ledger.
//
// Open truncates a record that a crash has left incomplete (see Ledger.TruncatedTailBytes).
// If the rows do not match their hash chains, Open returns an error and changes
// nothing.
func Open(path string, initialChain digest.Sum) (*Ledger, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) && !initialChain.IsZero() {
		if err := createEmptyLedger(path, initialChain); err != nil {
			return nil, fmt.Errorf("create ledger %s: %w; %w", path, err, ErrDiskWrite)
		}
		f, err = os.OpenFile(path, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("open ledger: %w", err)
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open ledger: %w", err), f.Close())
	}
	l, err := loadLedger(failpoint.File{File: f}, path, info.Size(), initialChain)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// createEmptyLedger writes and syncs the header under a temporary name, and then renames the file. So a
// ledger file always has a complete header.
func createEmptyLedger(path string, initialChain digest.Sum) error {
	header := append([]byte(fileMagic), initialChain[:]...)
	header = binary.LittleEndian.AppendUint64(header, xxh3.Hash(header))
	return failpoint.Replacement{Suffix: ".tmp", Mode: 0o666}.Write(path, func(f io.Writer) error {
		_, err := f.Write(header)
		return err
	})
}

func loadLedger(f ledgerFile, path string, size int64, initialChain digest.Sum) (*Ledger, error) {
	first, err := readHeader(f, path)
	if err != nil {
		return nil, err
	}
	l := &Ledger{path: path, file: f, initialChainHash: first}
	if !initialChain.IsZero() && initialChain != l.initialChainHash {
		return nil, fmt.Errorf("ledger %s belongs to a run that begins with chain %s, this one with %s: use another folder", path, l.initialChainHash, initialChain)
	}
	l.rowOffsets, l.tailVerifier = []int64{int64(headerSize)}, chainVerifier{gradientChainHash: l.initialChainHash}
	if err := l.indexRowsAndTruncateTornTail(size); err != nil {
		return nil, err
	}
	return l, nil
}

// readHeader validates the header of a ledger file, and returns the initial value of the result chain.
func readHeader(f io.ReaderAt, path string) (initialChain digest.Sum, err error) {
	header := make([]byte, headerSize)
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return initialChain, fmt.Errorf("read ledger %s: %w", path, err)
	}
	body := header[:headerSize-8]
	if !bytes.HasPrefix(header, []byte(fileMagic)) || xxh3.Hash(body) != binary.LittleEndian.Uint64(header[len(body):]) {
		return initialChain, fmt.Errorf("%s is not a ledger of this version of convoy: %w", path, ErrDamaged)
	}
	copy(initialChain[:], body[len(fileMagic):])
	return initialChain, nil
}

// indexRowsAndTruncateTornTail reads and verifies all rows, and records their offsets. It truncates a torn
// write at the end of the file. Any other damage is an error.
func (l *Ledger) indexRowsAndTruncateTornTail(size int64) error {
	in := io.NewSectionReader(l.file, 0, size)
	for {
		offset := l.rowOffsets[len(l.rowOffsets)-1]
		row, end, err := readRow(in, offset, size)
		switch {
		case errors.Is(err, errIncompleteRecord) && size == offset:
			return nil
		case errors.Is(err, errIncompleteRecord) && !isFollowedByValidRecord(in, offset, size):
			l.truncatedTailBytes = size - offset
			if err := errors.Join(l.file.Truncate(offset), l.file.Sync()); err != nil {
				return fmt.Errorf("cut the torn tail of ledger %s: %w; %w", l.path, err, ErrDiskWrite)
			}
			return nil
		case errors.Is(err, errIncompleteRecord):
			err = fmt.Errorf("step %d: the row does not have the checksum it was written with, and whole rows follow", l.tailVerifier.nextStep)
		case err == nil:
			err = l.tailVerifier.verifyRow(row)
		}
		if err != nil {
			return fmt.Errorf("ledger %s: %w: %w", l.path, err, ErrDamaged)
		}
		l.rowOffsets = append(l.rowOffsets, end)
	}
}

// errIncompleteRecord means that no complete record with a valid checksum starts at an offset. This is
// expected at the end of the file, and after a torn write.
var errIncompleteRecord = errors.New("no whole record")

// isFollowedByValidRecord reports whether a valid record follows the damaged record at offset. Rows are
// written in order, so in that case the damage is corruption and not a torn write.
func isFollowedByValidRecord(in io.ReaderAt, offset, size int64) bool {
	var length [4]byte
	if size-offset < recordPrefixSize {
		return false
	}
	if _, err := in.ReadAt(length[:], offset); err != nil {
		return false
	}
	_, _, err := readRow(in, offset+recordPrefixSize+int64(binary.LittleEndian.Uint32(length[:])), size)
	return err == nil
}

// readRow reads the record at offset in a file of size bytes, and verifies its checksum. It returns the row
// and the offset of the next record.
func readRow(in io.ReaderAt, offset, size int64) (row *api.LedgerRow, end int64, err error) {
	if size-offset < recordPrefixSize {
		return nil, 0, errIncompleteRecord
	}
	var prefix [recordPrefixSize]byte
	if _, err := in.ReadAt(prefix[:], offset); err != nil {
		return nil, 0, err
	}
	n := int64(binary.LittleEndian.Uint32(prefix[:]))
	if n == 0 || n > maxRowBytes || n > size-offset-recordPrefixSize {
		return nil, 0, errIncompleteRecord
	}
	body := make([]byte, n)
	if _, err := in.ReadAt(body, offset+recordPrefixSize); err != nil {
		return nil, 0, err
	}
	if xxh3.Hash(body) != binary.LittleEndian.Uint64(prefix[4:]) {
		return nil, 0, errIncompleteRecord
	}
	row = new(api.LedgerRow)
	if err := proto.Unmarshal(body, row); err != nil {
		return nil, 0, fmt.Errorf("row at byte %d: %w", offset, err)
	}
	return row, offset + recordPrefixSize + n, nil
}

// TruncatedTailBytes returns how many bytes of a torn write Open has truncated, which is 0 after a clean shutdown. The
// caller should log the number, and append the rows from Ledger.NextStep on again.
func (l *Ledger) TruncatedTailBytes() int64 { return l.truncatedTailBytes }

// InitialChainHash returns the initial value of the result chain, the hash chain over the job's gradients.
func (l *Ledger) InitialChainHash() digest.Sum { return l.initialChainHash }

// NextStep returns the step that the next appended row must have. It equals the number of rows.
func (l *Ledger) NextStep() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tailVerifier.nextStep
}

// Append adds consecutive rows to the ledger. The first row's step must not be greater than Ledger.NextStep.
// Rows that the ledger already has must equal the stored ones, and are skipped. If Append returns an error,
// it has added no row. The rows are durable only after Sync.
func (l *Ledger) Append(rows ...*api.LedgerRow) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatalErr != nil {
		return l.fatalErr
	}
	tail := l.tailVerifier.clone()
	offset := l.rowOffsets[len(l.rowOffsets)-1]
	offsets := []int64{}
	var records []byte
	for _, r := range rows {
		body, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
		if err != nil {
			return fmt.Errorf("ledger %s: step %d: %w", l.path, r.Step, err)
		}
		if r.Step < l.tailVerifier.nextStep {
			if err := l.checkMatchesStoredRow(r); err != nil {
				return fmt.Errorf("ledger %s: %w", l.path, err)
			}
			continue
		}
		if err := tail.verifyRow(r); err != nil {
			return fmt.Errorf("ledger %s: %w", l.path, err)
		}
		if len(body) > maxRowBytes {
			return fmt.Errorf("ledger %s: the row of step %d has %d bytes: at most %d", l.path, r.Step, len(body), maxRowBytes)
		}
		records = binary.LittleEndian.AppendUint32(records, uint32(len(body)))
		records = binary.LittleEndian.AppendUint64(records, xxh3.Hash(body))
		records = append(records, body...)
		offsets = append(offsets, offset+int64(len(records)))
	}
	if _, err := l.file.WriteAt(records, offset); err != nil {
		err = fmt.Errorf("append to ledger %s: %w", l.path, err)
		if cut := l.file.Truncate(offset); cut != nil {
			l.fatalErr = fmt.Errorf("%w, nor could the torn row be cut off: %w; %w", err, cut, ErrDiskWrite)
			return l.fatalErr
		}
		return fmt.Errorf("%w; %w", err, ErrDiskWrite)
	}
	l.rowOffsets, l.tailVerifier = append(l.rowOffsets, offsets...), tail
	return nil
}

// checkMatchesStoredRow returns an error unless r equals the row that the ledger already has for r's step.
func (l *Ledger) checkMatchesStoredRow(r *api.LedgerRow) error {
	stored, err := l.readRowAt(l.rowOffsets, r.Step)
	if err != nil {
		return err
	}
	if !proto.Equal(stored, r) {
		return fmt.Errorf("step %d: the ledger has another row for this step (gradient %x, now %x): this replica and the sender have different logs",
			r.Step, clampToDigestLength(stored.GradientDigest), clampToDigestLength(r.GradientDigest))
	}
	return nil
}

// readRowAt reads the stored row of a step. offsets is Ledger.rowOffsets, or a snapshot of it.
func (l *Ledger) readRowAt(offsets []int64, step uint64) (*api.LedgerRow, error) {
	row, end, err := readRow(l.file, offsets[step], offsets[step+1])
	if err == nil && end != offsets[step+1] {
		err = errIncompleteRecord
	}
	if err != nil {
		return nil, fmt.Errorf("ledger %s: read the row of step %d: %w: %w", l.path, step, err, ErrDamaged)
	}
	return row, nil
}

// Rows iterates over the rows from the given step up to the last row that exists when the iteration starts.
// It verifies the hash chains again, and stops after yielding an error.
func (l *Ledger) Rows(from uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		l.mu.Lock()
		offsets := l.rowOffsets[:len(l.rowOffsets):len(l.rowOffsets)]
		l.mu.Unlock()
		rows := uint64(len(offsets) - 1)
		if from >= rows {
			return
		}
		verifier, err := l.verifierAtRaftEntryStart(offsets, from)
		for err == nil && verifier.nextStep < rows {
			var row *api.LedgerRow
			if row, err = l.readRowAt(offsets, verifier.nextStep); err != nil {
				break
			}
			if err = verifier.verifyRow(row); err != nil {
				err = fmt.Errorf("ledger %s: %w: %w", l.path, err, ErrDamaged)
				break
			}
			if row.Step >= from && !yield(row, nil) {
				return
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// verifierAtRaftEntryStart returns the state of the hash chains at the start of the Raft entry that committed
// step. It finds that start by reading backwards while the rows store the same record chain value.
func (l *Ledger) verifierAtRaftEntryStart(offsets []int64, step uint64) (chainVerifier, error) {
	row, err := l.readRowAt(offsets, step)
	if err != nil {
		return chainVerifier{}, err
	}
	for recordChain := row.RecordChain; step > 0; step-- {
		row, err = l.readRowAt(offsets, step-1)
		if err != nil {
			return chainVerifier{}, err
		}
		if !bytes.Equal(row.RecordChain, recordChain) {
			result, _ := digest.FromBytes(row.Chain)
			return chainVerifier{nextStep: step, gradientChainHash: result, recordChain: row.RecordChain}, nil
		}
	}
	return chainVerifier{gradientChainHash: l.initialChainHash}, nil
}

// Sync makes the appended rows durable. After a failed Sync the ledger accepts no more rows, because the
// operating system may have dropped data that it could not write.
func (l *Ledger) Sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatalErr != nil {
		return l.fatalErr
	}
	if err := l.file.Sync(); err != nil {
		l.fatalErr = fmt.Errorf("sync ledger %s: %w; %w", l.path, err, ErrDiskWrite)
		return l.fatalErr
	}
	return nil
}

// Close closes the file without syncing it.
func (l *Ledger) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatalErr == nil {
		l.fatalErr = fmt.Errorf("ledger %s: %w", l.path, os.ErrClosed)
	}
	return l.file.Close()
}

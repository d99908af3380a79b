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

// The file begins with magic, c(0) and the xxh3 of both. A record is the length
// of its row (4 bytes), the row's xxh3 (8 bytes) and the row as protobuf; all
// numbers are little-endian.
const (
	magic      = "convoy ledger 1\n"
	headerSize = len(magic) + len(digest.Sum{}) + 8
	prefixSize = 4 + 8
	maxRow     = 1 << 20 // bytes
)

// file is the part of *os.File that a ledger uses. Tests replace it by a failing disk.
type file interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error
}

// ErrDamaged means that the file was changed or damaged. A crash cannot be the reason.
var ErrDamaged = errors.New("the file is damaged; move it away, and its rows are fetched from the other replicas")

// ErrDisk means that the disk is full or broken. Rows that were appended before are still
// there.
var ErrDisk = errors.New("free or repair the disk, and start again")

// Ledger is an open ledger.
type Ledger struct {
	path   string
	chain0 digest.Sum
	torn   int64

	mu   sync.Mutex
	file file
	ends []int64 // ends[i] is the offset of row i; the last one is the end of the file
	tail chains  // the chains that the next row must continue
	bad  error   // set after a write that may have damaged the file; no row is written after it
}

// Open opens the ledger at path for the run whose chain starts with chain0 = c(0), and
// creates it if necessary. If chain0 is zero it opens any existing ledger. Open removes a
// torn tail (see Torn). If rows do not fit the chains, it returns an error and changes
// nothing.
func Open(path string, chain0 digest.Sum) (*Ledger, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) && !chain0.IsZero() {
		if err := create(path, chain0); err != nil {
			return nil, fmt.Errorf("create ledger %s: %w; %w", path, err, ErrDisk)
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
	l, err := open(failpoint.File{File: f}, path, info.Size(), chain0)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// create syncs an empty ledger before it gets its name, so that a ledger always has a complete
// header.
func create(path string, chain0 digest.Sum) error {
	header := append([]byte(magic), chain0[:]...)
	header = binary.LittleEndian.AppendUint64(header, xxh3.Hash(header))
	return failpoint.Replacement{Suffix: ".tmp", Mode: 0o600}.Write(path, func(f io.Writer) error {
		_, err := f.Write(header)
		return err
	})
}

func open(f file, path string, size int64, chain0 digest.Sum) (*Ledger, error) {
	first, err := readHeader(f, path)
	if err != nil {
		return nil, err
	}
	l := &Ledger{path: path, file: f, chain0: first}
	if !chain0.IsZero() && chain0 != l.chain0 {
		return nil, fmt.Errorf("ledger %s belongs to a run that begins with chain %s, this one with %s: use another folder", path, l.chain0, chain0)
	}
	l.ends, l.tail = []int64{int64(headerSize)}, chains{result: l.chain0}
	if err := l.scan(size); err != nil {
		return nil, err
	}
	return l, nil
}

// readHeader checks the file's header and returns c(0).
func readHeader(f io.ReaderAt, path string) (chain0 digest.Sum, err error) {
	header := make([]byte, headerSize)
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return chain0, fmt.Errorf("read ledger %s: %w", path, err)
	}
	body := header[:headerSize-8]
	if !bytes.HasPrefix(header, []byte(magic)) || xxh3.Hash(body) != binary.LittleEndian.Uint64(header[len(body):]) {
		return chain0, fmt.Errorf("%s is not a ledger of this version of convoy: %w", path, ErrDamaged)
	}
	copy(chain0[:], body[len(magic):])
	return chain0, nil
}

// scan reads all rows and removes a torn tail.
func (l *Ledger) scan(size int64) error {
	in := io.NewSectionReader(l.file, 0, size)
	for {
		at := l.ends[len(l.ends)-1]
		row, end, err := readRow(in, at, size)
		switch {
		case errors.Is(err, errTorn) && size == at:
			return nil
		case errors.Is(err, errTorn) && !followed(in, at, size):
			l.torn = size - at
			if err := errors.Join(l.file.Truncate(at), l.file.Sync()); err != nil {
				return fmt.Errorf("cut the torn tail of ledger %s: %w; %w", l.path, err, ErrDisk)
			}
			return nil
		case errors.Is(err, errTorn):
			err = fmt.Errorf("step %d: the row does not have the checksum it was written with, and whole rows follow", l.tail.step)
		case err == nil:
			err = l.tail.next(row)
		}
		if err != nil {
			return fmt.Errorf("ledger %s: %w: %w", l.path, err, ErrDamaged)
		}
		l.ends = append(l.ends, end)
	}
}

// errTorn means that there is no complete record: the end of the file, or a torn tail.
var errTorn = errors.New("no whole record")

// followed reports whether a complete record follows the incomplete one at an offset. Rows are
// written in order, so a crash cannot be the reason then.
func followed(in io.ReaderAt, at, size int64) bool {
	var length [4]byte
	if size-at < prefixSize {
		return false
	}
	if _, err := in.ReadAt(length[:], at); err != nil {
		return false
	}
	_, _, err := readRow(in, at+prefixSize+int64(binary.LittleEndian.Uint32(length[:])), size)
	return err == nil
}

// readRow reads the record at an offset of a file that is size bytes long.
func readRow(in io.ReaderAt, at, size int64) (row *api.LedgerRow, end int64, err error) {
	if size-at < prefixSize {
		return nil, 0, errTorn
	}
	var prefix [prefixSize]byte
	if _, err := in.ReadAt(prefix[:], at); err != nil {
		return nil, 0, err
	}
	n := int64(binary.LittleEndian.Uint32(prefix[:]))
	if n == 0 || n > maxRow || n > size-at-prefixSize {
		return nil, 0, errTorn
	}
	body := make([]byte, n)
	if _, err := in.ReadAt(body, at+prefixSize); err != nil {
		return nil, 0, err
	}
	if xxh3.Hash(body) != binary.LittleEndian.Uint64(prefix[4:]) {
		return nil, 0, errTorn
	}
	row = new(api.LedgerRow)
	if err := proto.Unmarshal(body, row); err != nil {
		return nil, 0, fmt.Errorf("row at byte %d: %w", at, err)
	}
	return row, at + prefixSize + n, nil
}

// Torn returns how many bytes Open removed from the end of the file, 0 after a clean stop. The
// caller should log it and append the rows from Next on again.
func (l *Ledger) Torn() int64 { return l.torn }

// Chain0 returns c(0), the start of the result chain.
func (l *Ledger) Chain0() digest.Sum { return l.chain0 }

// Next returns the step after the last row, which is the number of rows.
func (l *Ledger) Next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tail.step
}

// Append adds rows. The first must not be after Next. Rows that the ledger already has are
// skipped if they are equal. After an error no row has been added, and the error names the
// step. Rows are durable after Sync.
func (l *Ledger) Append(rows ...*api.LedgerRow) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bad != nil {
		return l.bad
	}
	tail := l.tail.clone()
	at := l.ends[len(l.ends)-1]
	ends := []int64{}
	var records []byte
	for _, r := range rows {
		body, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
		if err != nil {
			return fmt.Errorf("ledger %s: step %d: %w", l.path, r.Step, err)
		}
		if r.Step < l.tail.step {
			if err := l.same(r); err != nil {
				return fmt.Errorf("ledger %s: %w", l.path, err)
			}
			continue
		}
		if err := tail.next(r); err != nil {
			return fmt.Errorf("ledger %s: %w", l.path, err)
		}
		if len(body) > maxRow {
			return fmt.Errorf("ledger %s: the row of step %d has %d bytes: at most %d", l.path, r.Step, len(body), maxRow)
		}
		records = binary.LittleEndian.AppendUint32(records, uint32(len(body)))
		records = binary.LittleEndian.AppendUint64(records, xxh3.Hash(body))
		records = append(records, body...)
		ends = append(ends, at+int64(len(records)))
	}
	if _, err := l.file.WriteAt(records, at); err != nil {
		err = fmt.Errorf("append to ledger %s: %w", l.path, err)
		if cut := l.file.Truncate(at); cut != nil {
			l.bad = fmt.Errorf("%w, nor could the torn row be cut off: %w; %w", err, cut, ErrDisk)
			return l.bad
		}
		return fmt.Errorf("%w; %w", err, ErrDisk)
	}
	l.ends, l.tail = append(l.ends, ends...), tail
	return nil
}

// same compares a row with the stored one of its step.
func (l *Ledger) same(r *api.LedgerRow) error {
	held, err := l.row(l.ends, r.Step)
	if err != nil {
		return err
	}
	if !proto.Equal(held, r) {
		return fmt.Errorf("step %d: the ledger has another row for this step (gradient %x, now %x): this replica and the sender have different logs",
			r.Step, clip(held.GradientDigest), clip(r.GradientDigest))
	}
	return nil
}

// row reads the stored row of a step.
func (l *Ledger) row(ends []int64, step uint64) (*api.LedgerRow, error) {
	row, end, err := readRow(l.file, ends[step], ends[step+1])
	if err == nil && end != ends[step+1] {
		err = errTorn
	}
	if err != nil {
		return nil, fmt.Errorf("ledger %s: read the row of step %d: %w: %w", l.path, step, err, ErrDamaged)
	}
	return row, nil
}

// Rows returns the rows from a step to the last one at the start of the loop. It checks the
// chains again, and ends after an error.
func (l *Ledger) Rows(from uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		l.mu.Lock()
		ends := l.ends[:len(l.ends):len(l.ends)]
		l.mu.Unlock()
		rows := uint64(len(ends) - 1)
		if from >= rows {
			return
		}
		at, err := l.before(ends, from)
		for err == nil && at.step < rows {
			var row *api.LedgerRow
			if row, err = l.row(ends, at.step); err != nil {
				break
			}
			if err = at.next(row); err != nil {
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

// before returns the chains before the entry that has step.
func (l *Ledger) before(ends []int64, step uint64) (chains, error) {
	row, err := l.row(ends, step)
	if err != nil {
		return chains{}, err
	}
	for name := row.RecordChain; step > 0; step-- {
		row, err = l.row(ends, step-1)
		if err != nil {
			return chains{}, err
		}
		if !bytes.Equal(row.RecordChain, name) {
			result, _ := digest.FromBytes(row.Chain)
			return chains{step: step, result: result, head: row.RecordChain}, nil
		}
	}
	return chains{result: l.chain0}, nil
}

// Sync makes the appended rows durable. After an error the ledger accepts no more rows,
// since the system may have dropped data that it could not write.
func (l *Ledger) Sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bad != nil {
		return l.bad
	}
	if err := l.file.Sync(); err != nil {
		l.bad = fmt.Errorf("sync ledger %s: %w; %w", l.path, err, ErrDisk)
		return l.bad
	}
	return nil
}

// Close closes the file without syncing it.
func (l *Ledger) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bad == nil {
		l.bad = fmt.Errorf("ledger %s: %w", l.path, os.ErrClosed)
	}
	return l.file.Close()
}

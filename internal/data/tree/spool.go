package tree

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// Spool gives the readers of formats access to pixels that may not fit into
// memory. Plain files are read in place. What must be unpacked, parsed or
// decoded first is appended to the spool: in memory while it is small, and then
// in a scratch file. It is also the archive.Spool. Reads may run in parallel, also
// while Keep adds a file.
type Spool struct {
	ctx      context.Context                  // ends writes
	Dir      string                           // for the scratch file
	progress func() (advance func(bytes int)) // begins a stage at the first Write

	keeping sync.Mutex // held while Keep adds a file
	buffer  []byte     // of Keep
	fits    int64      // the size up to which Room need not ask the disk

	lock    sync.RWMutex // of the content
	scratch *os.File     // nil while everything is in tail
	flushed int64        // bytes in scratch
	tail    []byte       // the bytes after those
	most    int          // bytes in tail
	Failed  error        // of Write; readers would blame their input for it
}

// spoolBuffer is the size of the writes to a scratch file.
const spoolBuffer = 1 << 20

func NewSpool(ctx context.Context, o dataset.Options) *Spool {
	progress := sync.OnceValue(func() func(int) { return o.Begin(dataset.StageUnpack, 0) })
	return &Spool{ctx: ctx, Dir: cmp.Or(o.Scratch, os.TempDir()), progress: progress, most: int(dataset.SmallBytes())}
}

func (b *Spool) Close() (err error) {
	b.lock.Lock()
	defer b.lock.Unlock()
	if b.scratch != nil {
		err = b.scratch.Close()
	}
	b.scratch, b.flushed, b.tail = nil, 0, nil
	return err
}

func (b *Spool) Size() int64 { return b.flushed + int64(len(b.tail)) }

// Since returns what was written after the spool had this size.
func (b *Spool) Since(size int64) *io.SectionReader {
	return io.NewSectionReader(b, size, b.Size()-size)
}

// Room returns an error if size more bytes would nearly fill the disk.
func (b *Spool) Room(size int64) error {
	b.keeping.Lock()
	defer b.keeping.Unlock()
	all := b.Size() + size
	if all <= max(b.fits, dataset.SmallBytes()) {
		return nil
	}
	space, err := disk.Measure(b.Dir)
	if err != nil {
		return nil // writing reports a full disk
	}
	spare := space.Free - space.MinFree() - size
	if spare < 0 {
		return fmt.Errorf("its files need at least %s in a temporary file in %s, where %s are free: %s",
			host.Bytes(size+space.MinFree()), b.Dir, host.Bytes(space.Free), b.remedy())
	}
	b.fits = all + min(spare, 64*spoolBuffer)
	return nil
}

// Keep appends the rest of r, and returns it.
func (b *Spool) Keep(r io.Reader) (*io.SectionReader, error) {
	b.keeping.Lock()
	defer b.keeping.Unlock()
	b.buffer = resize.Sized(b.buffer, 1<<16)
	start := b.Size()
	_, err := io.CopyBuffer(b, r, b.buffer)
	return b.Since(start), err
}

func (b *Spool) Write(p []byte) (int, error) {
	if b.Failed = cmp.Or(b.Failed, b.ctx.Err()); b.Failed != nil {
		return 0, b.Failed
	}
	if err := b.Add(p); err != nil {
		b.Failed = fmt.Errorf("its pixels are unpacked into a temporary file in %s: %w: %s", b.Dir, err, b.remedy())
		return 0, b.Failed
	}
	b.progress()(len(p))
	return len(p), nil
}

func (b *Spool) remedy() string {
	if b.Dir == os.TempDir() {
		return "make room there, or name another folder in TMPDIR (TMP on Windows)"
	}
	return "make room there, or write to another disk"
}

// Add appends p, or changes nothing.
func (b *Spool) Add(p []byte) error {
	b.lock.Lock()
	defer b.lock.Unlock()
	if n := len(b.tail) + len(p); n > b.most {
		// A machine without a folder for scratch files can still read what fits.
		if err := b.flush(); err != nil && (b.scratch != nil || int64(n) > host.Memory()/8) {
			return err
		} else if err != nil {
			b.most = n + spoolBuffer
		}
	}
	if n := len(b.tail) + len(p); n > cap(b.tail) { // append grows by quarters, and would copy all four times
		b.tail = append(make([]byte, 0, min(2*n, max(b.most, n+n/4))), b.tail...)
	}
	b.tail = append(b.tail, p...)
	return nil
}

func (b *Spool) flush() (err error) {
	if b.scratch == nil {
		if b.scratch, err = platform.Scratch(b.Dir); err != nil {
			return err
		}
	}
	if _, err := b.scratch.WriteAt(b.tail, b.flushed); err != nil {
		return err
	}
	b.flushed, b.tail = b.Size(), b.tail[:0]
	if b.most != spoolBuffer {
		b.tail, b.most = nil, spoolBuffer
	}
	return nil
}

func (b *Spool) ReadAt(p []byte, offset int64) (n int, err error) {
	b.lock.RLock()
	defer b.lock.RUnlock()
	if offset < b.flushed {
		if n, err = b.scratch.ReadAt(p[:min(int64(len(p)), b.flushed-offset)], offset); err != nil {
			return n, err
		}
	}
	if at := offset + int64(n) - b.flushed; at >= 0 && at < int64(len(b.tail)) {
		n += copy(p[n:], b.tail[at:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Rest returns the content of r from offset on.
func Rest(r *io.SectionReader, offset int64) *io.SectionReader {
	return io.NewSectionReader(r, offset, r.Size()-offset)
}

// Unpacked decompresses r if it is packed with gzip, even twice. It ignores the
// file's name, since browsers pack or unpack files without renaming them.
func Unpacked(r io.Reader) (io.Reader, error) {
	const most = 2 // a packed file that a server packed again
	for range most {
		buffered := bufio.NewReaderSize(r, 1<<16)
		r = buffered
		if start, err := buffered.Peek(2); err != nil || string(start) != gzipMagic {
			return r, nil // callers reject empty files
		}
		packed, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, err
		}
		r = packed
	}
	return r, nil
}

// IsPacked reports whether a file is packed with gzip.
func IsPacked(file io.ReaderAt) bool {
	start := make([]byte, 2)
	_, err := file.ReadAt(start, 0)
	return err == nil && string(start) == gzipMagic
}

const gzipMagic = "\x1f\x8b"

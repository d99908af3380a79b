package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"

	"convoy/internal/notice"
)

// A decompressor unpacks a stream.
type decompressor func(r io.Reader) (io.ReadCloser, error)

// magicBytes is enough to recognise a compression.
const magicBytes = 6

// compressionOf recognises a compression by its first bytes, or returns nil.
func compressionOf(start []byte) decompressor {
	switch s := string(start); {
	case strings.HasPrefix(s, "\x1f\x8b"):
		return func(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) }
	case strings.HasPrefix(s, "BZh") && strings.HasSuffix(s, "1A"):
		return unBzip2
	case strings.HasPrefix(s, "\x28\xb5\x2f\xfd"), strings.HasPrefix(s, "\x50\x2a\x4d\x18"): // the second is pzstd's
		return unZstd
	case s == "\xfd7zXZ\x00":
		return unXZ
	}
	return nil
}

func unBzip2(r io.Reader) (io.ReadCloser, error) { return io.NopCloser(bzip2.NewReader(r)), nil }

func unZstd(r io.Reader) (io.ReadCloser, error) {
	const window = 128 << 20 // bytes; also the limit of the program zstd
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return nil, err
	}
	return d.IOReadCloser(), nil
}

func unXZ(r io.Reader) (io.ReadCloser, error) {
	x, err := xz.NewReader(bufio.NewReader(r))
	return io.NopCloser(x), err
}

// section is a file that lies in a plain tar or in the spool.
type section struct{ *io.SectionReader }

func (s section) open() (readerAt, error)           { return s, nil }
func (s section) whole() (*io.SectionReader, error) { return fromStart(s.SectionReader), nil }
func (s section) Close() error                      { return nil }

// tarStream is the bytes of a tar. It ends at the limit for unpacked bytes, also where these
// belong to no file.
type tarStream struct {
	*builder
	from  io.Reader
	plain *io.SectionReader // nil if the tar is compressed
	read  int64
	ended bool // a read found nothing more
}

func (s *tarStream) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, refusal{err}
	}
	if s.read > s.allowed() {
		return 0, s.tooLarge()
	}
	n, err := s.from.Read(p)
	s.read += int64(n)
	s.ended = s.ended || n < len(p) && err == io.EOF
	return n, err
}

// Seek lets package tar skip the content of a plain tar's files.
func (s *tarStream) Seek(offset int64, whence int) (int64, error) {
	if s.plain == nil {
		return 0, errors.ErrUnsupported
	}
	return s.plain.Seek(offset, whence)
}

func (b *builder) readPlainTar(file *io.SectionReader) error {
	file = fromStart(file)
	return damaged((&tarStream{builder: b, from: file, plain: file}).readAll())
}

// readCompressedTar copies the files to the spool.
func (b *builder) readCompressedTar(file *io.SectionReader) error {
	if b.Spool != nil {
		if err := b.Spool.Room(file.Size()); err != nil {
			return err
		}
	}
	const most, buffer = 2, 1 << 16 // a server may have compressed it again
	r := bufio.NewReaderSize(fromStart(file), buffer)
	for range most {
		start, _ := r.Peek(magicBytes) // reading reports the error
		decompress := compressionOf(start)
		if decompress == nil {
			break
		}
		unpacked, err := decompress(r)
		if err != nil {
			return damaged(err)
		}
		defer func() { _ = unpacked.Close() }() // reading reports the error
		r = bufio.NewReaderSize(unpacked, buffer)
	}
	return damaged((&tarStream{builder: b, from: r}).readAll())
}

// Without a spool, a compressed tar is listed up to these limits.
const (
	glimpsedEntries = 32
	glimpsedBytes   = 200 << 20 // all of CIFAR
)

func (s *tarStream) readAll() error {
	r := tar.NewReader(s)
	for n := 0; ; n++ {
		h, err := r.Next()
		switch {
		case err == io.EOF && s.ended: // package tar does not ask for the blocks that mark the end
			return io.ErrUnexpectedEOF
		case err == io.EOF:
			return s.readRest()
		case err == tar.ErrHeader && n == 0:
			return refusal{errors.New("is compressed, but holds no tar archive: " + unpackIt)}
		case err != nil && err != tar.ErrInsecurePath:
			return err
		}
		h.Name, h.Linkname = s.decoded(h.Name, false), s.decoded(h.Linkname, false)
		if err := s.admit(h.Name, uint64(h.Size)); err != nil {
			return err
		}
		if err := s.entry(h, r); err != nil {
			return err
		}
		if s.Spool == nil && s.plain == nil && (n == glimpsedEntries || s.read+h.Size > glimpsedBytes) {
			return nil
		}
	}
}

// readRest reads what follows the end, since a compression has its checksum there.
func (s *tarStream) readRest() error {
	rest, more := make([]byte, 1<<15), false
	for {
		n, err := s.Read(rest)
		more = more || len(bytes.TrimLeft(rest[:n], "\x00")) > 0
		if err == nil {
			continue
		}
		if err != io.EOF && err != gzip.ErrHeader { // gzip too ignores bytes after its stream
			return err
		}
		if more {
			s.archive.Notes.Add(notice.Notef("joined_archives", "what follows the end of the archive is not used").
				Advise("`tar -xif` unpacks archives that were joined"))
		}
		return nil
	}
}

func (s *tarStream) entry(h *tar.Header, r io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir, gnuDumpDir:
		return s.add(h.Name, newFolder("", nil))
	case tar.TypeSymlink:
		return s.addLink(h.Name, h.Linkname)
	case tar.TypeLink:
		return s.hardLink(h)
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		return s.add(h.Name, &node{mode: fs.ModeDevice})
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		c, err := s.contentOf(h, r)
		return cmp.Or(err, s.add(h.Name, &node{size: h.Size, modified: h.ModTime.Unix(), content: c}))
	}
	return nil // such as a volume's label
}

// gnuDumpDir is a folder in an incremental archive of GNU tar.
const gnuDumpDir = 'D'

// hardLink adds another name for an earlier file.
func (s *tarStream) hardLink(h *tar.Header) error {
	n, err := s.archive.root.find(cleaned(h.Linkname), new(int))
	if err != nil || n.IsDir() {
		return refusal{fmt.Errorf("%.200q is a hard link to %.200q, which is not a file before it: pack the folder again, or as a ZIP file", h.Name, h.Linkname)}
	}
	if s.unpacked += n.size; s.unpacked > s.allowed() {
		return s.tooLarge()
	}
	return s.add(h.Name, &node{mode: n.mode, size: n.size, modified: n.modified, content: n.content})
}

// contentOf returns the content of the file whose header was just read.
func (s *tarStream) contentOf(h *tar.Header, r io.Reader) (content, error) {
	sparse := h.Typeflag == tar.TypeGNUSparse
	for key := range h.PAXRecords {
		sparse = sparse || strings.HasPrefix(key, "GNU.sparse.")
	}
	if s.plain != nil && !sparse {
		offset, err := s.plain.Seek(0, io.SeekCurrent)
		return section{io.NewSectionReader(s.plain, offset, h.Size)}, err
	}
	if s.Spool == nil {
		return nil, nil
	}
	kept, err := keep(s.Spool, r, h.Size)
	return section{kept}, err
}

// keep copies size bytes to a spool. It tells the spool's errors from the archive's.
func keep(to Spool, r io.Reader, size int64) (*io.SectionReader, error) {
	if err := to.Room(size); err != nil {
		return nil, refusal{err}
	}
	from := &watched{Reader: r}
	kept, err := to.Keep(from)
	if err != nil && from.failed == nil {
		err = refusal{err}
	}
	return kept, damaged(err)
}

// watched is a reader that remembers its error.
type watched struct {
	io.Reader
	failed error
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != io.EOF {
		w.failed = err
	}
	return n, err
}

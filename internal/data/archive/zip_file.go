package archive

import (
	"archive/zip"
	"errors"
	"io"
	"sync"
)

// zipped is a file in a ZIP.
type zipped struct {
	file  *zip.File
	spool Spool

	once sync.Once
	all  *io.SectionReader
	err  error
}

func (z *zipped) size() int64 { return int64(z.file.UncompressedSize64) }

func (z *zipped) open() (readerAt, error) { return &zipReader{zipped: z}, nil }

func (z *zipped) whole() (*io.SectionReader, error) {
	z.once.Do(func() { z.all, z.err = z.unpack() })
	if z.err != nil {
		return nil, z.err
	}
	return fromStart(z.all), nil
}

// unpack checks the file, and copies it to the spool if it is compressed.
func (z *zipped) unpack() (*io.SectionReader, error) {
	if z.spool == nil {
		return nil, errors.ErrUnsupported
	}
	r, err := z.file.Open()
	if err != nil {
		return nil, damaged(err)
	}
	defer func() { _ = r.Close() }() // reading reports the error
	raw, err := z.file.OpenRaw()
	stored, inPlace := raw.(*io.SectionReader)
	if err != nil || !inPlace || z.file.Method != zip.Store {
		return keep(z.spool, r, z.size())
	}
	_, err = io.Copy(io.Discard, r)
	return stored, damaged(err)
}

// zipReader unpacks a file as far as it is read. To go back it starts again, and after
// maxStarts times it takes the whole file.
type zipReader struct {
	*zipped
	lock   sync.Mutex
	from   io.ReadCloser
	offset int64 // of from
	starts int
}

// maxStarts is more than the header of an image needs.
const maxStarts = 16

func (r *zipReader) ReadAt(p []byte, offset int64) (int, error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if r.from == nil || offset < r.offset {
		_ = r.Close() // reading has reported the error
		r.starts++
	}
	if r.starts > maxStarts {
		all, err := r.whole()
		if err != nil {
			return 0, err
		}
		return all.ReadAt(p, offset)
	}
	if err := r.fill(p, offset); err != nil {
		_ = r.Close() // it would repeat err
		return 0, damaged(err)
	}
	return len(p), nil
}

// fill reads p, which lies within the file. With the last byte it compares the checksum.
func (r *zipReader) fill(p []byte, offset int64) (err error) {
	if r.from == nil {
		if r.from, err = r.file.Open(); err != nil {
			return err
		}
		r.offset = 0
	}
	if _, err := io.CopyN(io.Discard, r.from, offset-r.offset); err != nil {
		return err
	}
	if _, err := io.ReadFull(r.from, p); err != nil {
		return err
	}
	if r.offset = offset + int64(len(p)); r.offset == r.size() {
		_, err = io.Copy(io.Discard, r.from)
	}
	return err
}

func (r *zipReader) Close() (err error) {
	if r.from != nil {
		err, r.from = r.from.Close(), nil
	}
	return err
}

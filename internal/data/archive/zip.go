package archive

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"convoy/internal/notice"
)

// The numbers in this file are those of PKWARE's APPNOTE.TXT.
const (
	flagEncrypted    = 1
	fieldUnicodePath = 0x7075
)

// moreMethods are the compressions that package zip lacks.
var moreMethods = map[uint16]decompressor{12: unBzip2, 93: unZstd}

var unreadMethods = map[uint16]string{9: "Deflate64", 14: "LZMA", 95: "xz", 98: "PPMd"}

func (b *builder) readZIP(file *io.SectionReader, start []byte) error {
	directory := &metered{ReaderAt: file, on: true}
	r, err := zip.NewReader(directory, file.Size())
	directory.on = false
	switch {
	case err == zip.ErrFormat && bytes.HasPrefix(start, []byte("PK")):
		return fmt.Errorf("is cut off, or a part of a split archive: %w, or join the parts with `zip -s 0`", ErrDamaged)
	case err == zip.ErrFormat:
		return fmt.Errorf("is neither a ZIP nor a tar archive: it may be the error page of a download: %w", ErrDamaged)
	case err != nil && err != zip.ErrInsecurePath:
		return damaged(err)
	}
	for method, decompress := range moreMethods {
		r.RegisterDecompressor(method, decompress.forZIP)
	}
	guessed := ""
	for _, f := range r.File {
		name, sure := b.nameOf(f)
		if !sure {
			guessed = cmp.Or(guessed, name)
		}
		if err := b.zipEntry(name, f); err != nil {
			return err
		}
	}
	if guessed != "" {
		b.archive.Notes.Add(notice.Notef("guessed_encoding", "names that are not UTF-8 are read in code page 437, such as %s", guessed))
	}
	return nil
}

// metered fails while it is on if a ZIP's directory, which is read whole, exceeds the memory.
type metered struct {
	io.ReaderAt
	on    bool
	bytes int64
}

func (m *metered) ReadAt(p []byte, offset int64) (int, error) {
	if m.on {
		const copies = 6 // bytes of memory for a byte of the directory
		m.bytes += int64(len(p))
		if err := affordList(copies * m.bytes); err != nil {
			return 0, err
		}
	}
	return m.ReaderAt.ReadAt(p, offset)
}

func (d decompressor) forZIP(r io.Reader) io.ReadCloser {
	unpacked, err := d(r)
	if err != nil {
		return io.NopCloser(failing{err})
	}
	return unpacked
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, damaged(f.err) }

// nameOf returns an entry's name in UTF-8, and whether its encoding is known. Many programs
// write UTF-8 without saying so.
func (b *builder) nameOf(f *zip.File) (name string, sure bool) {
	le := binary.LittleEndian
	for extra := f.Extra; len(extra) >= 4; {
		end := min(4+int(le.Uint16(extra[2:])), len(extra))
		field := extra[4:end] // a version, the checksum of the other name, and the name
		if le.Uint16(extra) == fieldUnicodePath && len(field) > 5 && le.Uint32(field[1:]) == crc32.ChecksumIEEE([]byte(f.Name)) {
			return string(field[5:]), true
		}
		extra = extra[end:]
	}
	if name = b.decoded(f.Name, true); utf8.ValidString(name) {
		return name, true
	}
	letters := make([]rune, len(f.Name))
	for i := range letters {
		letters[i] = charmap.CodePage437.DecodeByte(f.Name[i])
	}
	return string(letters), false
}

func (b *builder) zipEntry(name string, f *zip.File) error {
	if err := b.admit(name, f.UncompressedSize64); err != nil {
		return err
	}
	switch {
	case f.Mode().IsDir():
		return b.add(name, newFolder("", nil))
	case f.Flags&flagEncrypted != 0:
		return errors.New("is encrypted: unpack it with its password, and name the folder that comes out")
	case f.Method != zip.Store && f.Method != zip.Deflate && moreMethods[f.Method] == nil:
		method := cmp.Or(unreadMethods[f.Method], fmt.Sprint("method ", f.Method))
		return fmt.Errorf("is compressed with %s, which is not read: unpack it, for example with `7z x`, and name the folder that comes out", method)
	case f.Mode()&fs.ModeSymlink != 0:
		r, err := f.Open()
		if err != nil {
			return damaged(err)
		}
		target, err := io.ReadAll(io.LimitReader(r, maxName+1))
		return cmp.Or(damaged(errors.Join(err, r.Close())), b.addLink(name, b.decoded(string(target), true)))
	}
	return b.add(name, &node{size: int64(f.UncompressedSize64), modified: modifiedOf(f), content: &zipped{file: f, spool: b.Spool}})
}

// modifiedOf returns an entry's time in Unix seconds. Package zip reports a time without a zone as UTC,
// but archivers write and read it as local time.
func modifiedOf(f *zip.File) int64 {
	t := f.Modified
	if t.Location() == time.UTC {
		t = time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, time.Local)
	}
	return t.Unix()
}

package imagefile

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

// file allows reads at any offset, so that headers can be found without reading
// the pixels.
type file struct {
	io.ReaderAt
	size int64
}

func fileOf(content []byte) file { return file{bytes.NewReader(content), int64(len(content))} }

var (
	errHeader = errors.New("its header is incomplete")
	errRows   = errors.New("its last rows are missing")
)

// at returns exactly n bytes from offset, or an error.
func (f file) at(offset int64, n int) ([]byte, error) {
	if offset < 0 || int64(n) > f.size-offset {
		return nil, io.ErrUnexpectedEOF
	}
	b := make([]byte, n)
	if _, err := f.ReadAt(b, offset); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b, nil
}

// upTo returns n bytes from offset, or fewer at the end of the file.
func (f file) upTo(offset int64, n int) ([]byte, error) {
	return f.at(offset, int(min(int64(n), max(0, f.size-offset))))
}

// starts returns a function that matches files starting with one of the given
// texts.
func starts(with ...string) func([]byte) bool {
	return func(head []byte) bool { return has(head, 0, with...) }
}

// has reports whether head contains one of the texts at an offset.
func has(head []byte, offset int, texts ...string) bool {
	return len(head) >= offset && slices.ContainsFunc(texts, func(text string) bool { return bytes.HasPrefix(head[offset:], []byte(text)) })
}

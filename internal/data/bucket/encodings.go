package bucket

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

// A compression is a Content-Encoding that Convoy undoes.
type compression struct {
	open    func(io.Reader) (io.Reader, error)
	endings []string // of names that say that the file itself is compressed so
}

var compressions = map[string]compression{
	"gzip":    {func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }, []string{".gz", ".tgz"}},
	"deflate": {func(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) }, nil},
	"br":      {func(r io.Reader) (io.Reader, error) { return brotli.NewReader(r), nil }, []string{".br"}},
	"zstd": { // without concurrency it needs no Close
		func(r io.Reader) (io.Reader, error) { return zstd.NewReader(r, zstd.WithDecoderConcurrency(1)) },
		[]string{".zst", ".tzst"},
	},
}

// compressionOf returns the compression to undo for a file. Some servers leave other words in the header,
// such as aws-chunked.
func compressionOf(name, encoding string) (how compression, has bool) {
	for word := range strings.SplitSeq(strings.ToLower(encoding), ",") {
		if how, has = compressions[strings.TrimPrefix(strings.TrimSpace(word), "x-")]; has {
			return how, !slices.Contains(how.endings, strings.ToLower(path.Ext(name)))
		}
	}
	return how, false
}

// undo returns at most limit bytes of what stored has compressed. Like decompress, it returns stored if
// that does not begin as a compressed stream.
func (how compression) undo(stored []byte, limit int64) (plain []byte, err error) {
	r, err := how.open(bytes.NewReader(stored))
	if err == nil {
		plain, err = io.ReadAll(io.LimitReader(r, limit))
	}
	if err != nil && len(plain) == 0 {
		return stored, nil
	} else if err != nil {
		return nil, fmt.Errorf("undo its Content-Encoding: %w: upload it again, without that encoding", err)
	}
	return plain, nil
}

// contentOf returns the content of a file, without its Content-Encoding. Only an answer shows that
// header, so this waits for the first block.
func (c *cache) contentOf(n *node) (*io.SectionReader, error) {
	n.lock.Lock()
	defer n.lock.Unlock()
	if n.content != nil {
		return io.NewSectionReader(n.content, 0, n.content.Size()), nil
	}
	stored := io.NewSectionReader(content{c, n.object}, 0, n.Size())
	if n.Size() == 0 {
		return stored, nil
	}
	c.lock.Lock()
	first := c.request(blockID{n.object, 0})
	c.lock.Unlock()
	if <-first.ready; first.err != nil {
		return nil, first.err
	}
	plain := stored
	if how, has := compressionOf(n.name, first.encoding); has {
		var err error
		if plain, err = c.decompress(n, stored, how); err != nil {
			return nil, err
		}
	}
	if max(n.Size(), plain.Size()) > blockBytes { // smaller ones are cheap to get again, and are many
		n.content = plain
	}
	return io.NewSectionReader(plain, 0, plain.Size()), nil
}

// decompress puts the content of an object into memory if it fits a block, and else into the scratch
// file. It returns stored if that does not begin as a compressed stream, because the header is often wrong.
func (c *cache) decompress(n *node, stored *io.SectionReader, how compression) (*io.SectionReader, error) {
	copyTo := func(w io.Writer, limit int64) (int64, error) {
		r, err := how.open(io.NewSectionReader(stored, 0, stored.Size()))
		if err != nil {
			return 0, err
		}
		return io.Copy(w, io.LimitReader(r, limit+1))
	}
	failed := func(err error) error {
		return fmt.Errorf("%s: undo its Content-Encoding: %w: upload it again, without that encoding", n.object.Address, err)
	}
	var small bytes.Buffer
	size, err := copyTo(&small, blockBytes)
	if err != nil && size == 0 { // a failed download fails again for the reader
		return stored, nil
	} else if err != nil {
		return nil, failed(err)
	}
	if size <= blockBytes {
		return io.NewSectionReader(bytes.NewReader(small.Bytes()), 0, size), nil
	}
	c.lock.Lock()
	file, room := c.scratch()
	c.lock.Unlock()
	if size, err = copyTo(io.Discard, room); err != nil {
		return nil, failed(err)
	}
	start, fits := c.reserve(size)
	if !fits {
		return nil, fmt.Errorf("%s has a Content-Encoding, and the disk has no room to decompress it: free some space, or upload it without that encoding", n.object.Address)
	}
	if written, err := copyTo(io.NewOffsetWriter(file, start), size-1); err != nil || written != size {
		return nil, fmt.Errorf("decompress %s to a temporary file: %w", n.object.Address, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return io.NewSectionReader(file, start, size), nil
}

// reserve returns the offset of unused bytes in the scratch file.
func (c *cache) reserve(size int64) (start int64, fits bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if _, room := c.scratch(); c.spilled+size > room {
		return 0, false
	}
	c.spilled += size
	return c.spilled - size, true
}

package parquet

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"

	"convoy/internal/system/host"
)

// The library allocates what a list, a page or a run of values claims to need, and a process that is
// out of memory cannot recover. So every such claim is compared with the bytes that are there.

const (
	magic = "PAR1"
	// maxFooter also bounds how deep the library's decoder can descend.
	maxFooter = 64 << 20
	// lfsPointer begins the text that Git has in place of a file that it has not fetched.
	lfsPointer = "version https://git-lfs"
)

// checkFooter returns an error unless the file has both ends of a Parquet file, and the lists in its
// footer are as long as they say.
func checkFooter(content *io.SectionReader) error {
	head, tail := make([]byte, len(lfsPointer)), make([]byte, 8)
	if _, err := content.ReadAt(head, 0); err != nil && err != io.EOF {
		return err
	}
	switch {
	case string(head) == lfsPointer:
		return errors.New("is only a pointer of Git LFS: fetch the file with `git lfs pull`")
	case string(head[:4]) == "PARE":
		return errors.New("is encrypted: save it without encryption")
	case string(head[:4]) != magic:
		return errors.New("is not a Parquet file: download it again")
	}
	if _, err := content.ReadAt(tail, content.Size()-8); err != nil || string(tail[4:]) != magic {
		return errors.New("is cut off: download it again")
	}
	size := int64(binary.LittleEndian.Uint32(tail))
	if size > min(content.Size()-12, maxFooter) {
		return damaged{fmt.Errorf("its footer claims %d bytes", size)}
	}
	footer := make([]byte, size)
	if _, err := content.ReadAt(footer, content.Size()-8-size); err != nil {
		return err
	}
	_, err := decode(footer, &struct{}{}) // skips all fields, and keeps none
	return blame(err)
}

// decode reads a Thrift structure at the start of b, and returns its size.
func decode(b []byte, into any) (int, error) {
	r := new(thrift.CompactProtocol).NewReaderFromBytes(b)
	err := thrift.NewDecoder(r).Decode(into)
	return r.BytesRead(), err
}

// checker reads the pages of a column in one group of rows, ahead of the library.
type checker struct {
	leaf   *parquet.Column
	about  *format.ColumnMetaData
	chunk  *io.SectionReader
	offset int64 // of the next page
	values int64 // in the pages from there on
	// empty means that the last page has no values other than these nulls.
	empty bool
	nulls int64
}

func (f file) checker(leaf *parquet.Column, group int) (*checker, error) {
	g := &f.Metadata().RowGroups[group]
	about := &g.Columns[leaf.Index()].MetaData
	start := about.DataPageOffset
	start = cmp.Or(about.DictionaryPageOffset, start)
	if start < 0 || about.TotalCompressedSize < 0 || about.TotalCompressedSize > f.Size()-start {
		return nil, fmt.Errorf("the column %s lies outside the file", leaf.Name())
	}
	if leaf.MaxRepetitionLevel() == 0 && about.NumValues != g.NumRows {
		return nil, fmt.Errorf("the column %s has %d values for %d rows", leaf.Name(), about.NumValues, g.NumRows)
	}
	return &checker{leaf: leaf, about: about, chunk: io.NewSectionReader(f, start, about.TotalCompressedSize), values: about.NumValues}, nil
}

// nextData checks the pages up to the next one with values.
func (c *checker) nextData() error {
	for {
		h, err := c.header()
		if err != nil {
			return err
		}
		packed, size := int64(h.CompressedPageSize), int64(h.UncompressedPageSize)
		if packed < 0 || packed > c.chunk.Size()-c.offset || size < 0 || size > c.about.TotalUncompressedSize {
			return fmt.Errorf("a page of the column %s claims %d bytes", c.leaf.Name(), max(packed, size))
		}
		if err := host.Afford("a page of this file", 2*(packed+2*size), "save it with smaller groups of rows"); err != nil {
			return err
		}
		page := make([]byte, packed)
		if _, err := io.ReadFull(io.NewSectionReader(c.chunk, c.offset, packed), page); err != nil {
			return err
		}
		c.offset += packed
		if h.Type != format.DictionaryPage {
			return c.data(h, page)
		}
		if n := int64(h.DictionaryPageHeader.V.NumValues); n > 8*size {
			return fmt.Errorf("a dictionary of %d bytes claims %d values", size, n)
		}
		if _, err := c.unpack(page, int(size)); err != nil {
			return err
		}
	}
}

// header reads a page's header, which may have whole images as its least and greatest value.
func (c *checker) header() (h format.PageHeader, err error) {
	for size := int64(1 << 10); ; size *= 16 {
		b := make([]byte, min(size, c.chunk.Size()-c.offset))
		if _, err := io.ReadFull(io.NewSectionReader(c.chunk, c.offset, int64(len(b))), b); err != nil {
			return h, err
		}
		h = format.PageHeader{}
		n, err := decode(b, &h)
		if err == nil || int64(len(b)) < size || size >= 16<<20 {
			c.offset += int64(n)
			return h, err
		}
	}
}

// data checks a page of values.
func (c *checker) data(h format.PageHeader, page []byte) (err error) {
	v1, v2 := h.DataPageHeader.V, h.DataPageHeaderV2.V
	n, encoding := int64(v1.NumValues), v1.Encoding
	if h.Type == format.DataPageV2 {
		n, encoding = int64(v2.NumValues), v2.Encoding
	}
	if n < 0 || n > c.values {
		return fmt.Errorf("a page of the column %s claims %d values", c.leaf.Name(), n)
	}
	c.values -= n
	c.nulls, c.empty = n, n == 0 || h.Type == format.DataPageV2 && int64(v2.NumNulls) == n
	if n == 0 && len(page) == 0 {
		return nil
	}
	var levels [2][]byte // of repetition and definition
	if h.Type == format.DataPageV2 {
		levels, page, err = c.partsV2(v2, page, int(h.UncompressedPageSize))
	} else {
		levels, page, err = c.partsV1(v1, page, int(h.UncompressedPageSize))
	}
	if err != nil {
		return err
	}
	err = errors.Join(checkRuns(levels[0], bitsOf(c.leaf.MaxRepetitionLevel()), n), checkRuns(levels[1], bitsOf(c.leaf.MaxDefinitionLevel()), n))
	return errors.Join(err, checkValues(page, encoding, n))
}

var errLevels = errors.New("a page is shorter than its levels")

// partsV1 returns the levels and the values of a page that is compressed whole.
func (c *checker) partsV1(h format.DataPageHeader, page []byte, size int) (levels [2][]byte, values []byte, err error) {
	if page, err = c.unpack(page, size); err != nil {
		return levels, nil, err
	}
	encodings := [2]format.Encoding{h.RepetitionLevelEncoding, h.DefinitionLevelEncoding}
	for i, most := range [2]int{c.leaf.MaxRepetitionLevel(), c.leaf.MaxDefinitionLevel()} {
		if most == 0 {
			continue
		}
		if encodings[i] != format.RLE {
			return levels, nil, unsupported{fmt.Sprintf("levels in the encoding %v", encodings[i])}
		}
		if len(page) < 4 || int64(binary.LittleEndian.Uint32(page)) > int64(len(page)-4) {
			return levels, nil, errLevels
		}
		end := 4 + int(binary.LittleEndian.Uint32(page))
		levels[i], page = page[4:end], page[end:]
	}
	return levels, page, nil
}

// partsV2 returns the levels and the values of a page in which only the values are compressed.
func (c *checker) partsV2(h format.DataPageHeaderV2, page []byte, size int) (levels [2][]byte, values []byte, err error) {
	if h.NumNulls < 0 || h.NumNulls > h.NumValues {
		return levels, nil, fmt.Errorf("a page claims %d nulls", h.NumNulls)
	}
	for i, n := range [2]int{int(h.RepetitionLevelsByteLength), int(h.DefinitionLevelsByteLength)} {
		if n < 0 || n > min(len(page), size) {
			return levels, nil, errLevels
		}
		levels[i], page, size = page[:n], page[n:], size-n
	}
	if !h.IsCompressed.Valid || h.IsCompressed.V {
		page, err = c.unpack(page, size)
	}
	return levels, page, err
}

// unpack decompresses exactly size bytes.
func (c *checker) unpack(packed []byte, size int) (page []byte, err error) {
	var r io.Reader = bytes.NewReader(packed)
	switch codec := c.leaf.Compression().CompressionCodec(); {
	case codec == format.Uncompressed || len(packed) == 0:
		page = packed
	case codec == format.Snappy:
		if n, err := snappy.DecodedLen(packed); err != nil || n != size {
			return nil, errPageSize
		}
		page, err = snappy.Decode(nil, packed)
	case codec == format.Lz4Raw:
		page = make([]byte, size)
		n, err := lz4.UncompressBlock(packed, page)
		if err != nil {
			return nil, err
		}
		page = page[:n]
	case codec == format.Zstd:
		d, failed := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if failed != nil {
			return nil, failed
		}
		defer d.Close()
		page, err = d.DecodeAll(packed, make([]byte, 0, size))
	case codec == format.Gzip:
		if r, err = gzip.NewReader(r); err == nil {
			page, err = io.ReadAll(io.LimitReader(r, int64(size)+1))
		}
	case codec == format.Brotli:
		page, err = io.ReadAll(io.LimitReader(brotli.NewReader(r), int64(size)+1))
	default:
		return nil, unsupported{fmt.Sprintf("the outdated or unknown compression %v", codec)}
	}
	if err == nil && len(page) != size {
		err = errPageSize
	}
	return page, err
}

var errPageSize = errors.New("a page has another size than it claims")

package imagefile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"io"
	"math"
	"math/bits"
	"strconv"
	"sync"
)

// tiffLayout says where the strips or tiles of an image are.
type tiffLayout struct {
	width, height    int // of a block
	across, down     int // blocks in a pass through the image
	passes, samples  int // passes, and bands in each
	offsets, lengths []uint32
}

// blockSize returns the size of a strip or a tile.
func (t *tiffFile) blockSize() (width, height int, err error) {
	if t.entries[tagTileWidth] == nil {
		height, err = t.value(tagRowsPerStrip, uint32(t.height))
		width, height = t.width, min(height, t.height)
	} else if width, err = t.value(tagTileWidth, 0); err == nil {
		height, err = t.value(tagTileHeight, 0)
	}
	if err != nil || width < 1 || height < 1 || height > maxBytes/max(t.pixelBytes(), 8)/width {
		return 0, 0, errors.Join(err, fmt.Errorf("blocks of %d×%d pixels", width, height))
	}
	return width, height, nil
}

// extraBytes is for Header. Blocks are unpacked row by row, except for JPEG. A tile may exceed the image.
func (t *tiffFile) extraBytes() int64 {
	if t.rows != nil {
		return t.rows.first.extraBytes()
	}
	width, height, _ := t.blockSize() // decoding reports the error
	pixels := 2 * width               // a row, and the predictor's copy
	if t.compression == packedJPEG {
		pixels += max(0, width*height-t.width*t.height)
	}
	return int64(pixels) * int64(t.pixelBytes())
}

// layout notices a truncated file before any memory is spent on its pixels.
func (t *tiffFile) layout() (l tiffLayout, err error) {
	l = tiffLayout{passes: 1, samples: t.samples}
	if l.width, l.height, err = t.blockSize(); err != nil {
		return l, err
	}
	offsetTag, lengthTag := tagStripOffsets, tagStripLengths
	if t.entries[tagTileWidth] != nil {
		offsetTag, lengthTag = tagTileOffsets, tagTileLengths
	}
	if l.offsets, err = t.values(offsetTag); err != nil {
		return l, err
	}
	if l.lengths, err = t.values(lengthTag); err != nil {
		return l, err
	}
	l.across, l.down = (t.width+l.width-1)/l.width, (t.height+l.height-1)/l.height
	if t.planes {
		l.passes, l.samples = t.samples, 1
	}
	if len(l.lengths) == 0 && len(l.offsets) == 1 { // allowed for uncompressed files
		l.lengths = []uint32{uint32(t.size - t.shift - int64(l.offsets[0]))}
	}
	if n := l.passes * l.across * l.down; len(l.offsets) < n || len(l.lengths) < n {
		return l, fmt.Errorf("%d blocks of %d", min(len(l.offsets), len(l.lengths)), n)
	}
	for i := range l.across * l.down {
		if int64(l.offsets[i])+int64(l.lengths[i]) > t.size {
			return l, io.ErrUnexpectedEOF
		}
	}
	return l, nil
}

// A rowUser gets a row of a block. Its width pixels begin at a pixel of the image, and have the n bands
// from first.
type rowUser func(line []byte, pixel, width, first, n int)

// A pixelReader passes on all pixels. It may leave out the bands that are not wanted.
type pixelReader func(wanted func(band int) bool, use rowUser) error

// reader returns an error if the file lacks pixels.
func (t *tiffFile) reader() (pixelReader, error) {
	if t.rows != nil {
		return t.rows.reader(t.height, t.width)
	}
	l, err := t.layout()
	return func(wanted func(int) bool, use rowUser) error { return t.blocks(l, wanted, use) }, err
}

// blocks reads the strips or tiles row by row, because one strip may hold the whole image.
func (t *tiffFile) blocks(l tiffLayout, wanted func(band int) bool, use rowUser) error {
	row, stored := make([]byte, (l.width*l.samples*t.bits+7)/8), bufio.NewReader(nil)
	emptyRow := sync.OnceValue(func() []byte { return t.emptyRow(min(l.width, t.width) * l.samples) })
	for i := range l.passes * l.across * l.down {
		column, line, pass := i%l.across, i/l.across%l.down, i/l.across/l.down
		if t.planes && !wanted(pass) {
			continue
		}
		at := image.Rect(column*l.width, line*l.height, (column+1)*l.width, (line+1)*l.height)
		if t.entries[tagTileWidth] == nil {
			at.Max.Y = min(at.Max.Y, t.height)
		}
		if l.offsets[i] == 0 && l.lengths[i] == 0 {
			for y := at.Min.Y; y < min(at.Max.Y, t.height); y++ {
				use(emptyRow(), y*t.width+at.Min.X, min(at.Max.X, t.width)-at.Min.X, pass, l.samples)
			}
			continue
		}
		offset, length := int64(l.offsets[i])+t.shift, int64(l.lengths[i])
		if offset+length > t.size {
			return io.ErrUnexpectedEOF
		}
		stored.Reset(t.inFillOrder(io.NewSectionReader(t.file, offset, length)))
		next, err := t.unpack(stored, at, l.samples)
		if err != nil {
			return err
		}
		for y := at.Min.Y; y < at.Max.Y; y++ {
			if err := next(row); err != nil {
				return err
			} else if y < t.height {
				use(row, y*t.width+at.Min.X, min(at.Max.X, t.width)-at.Min.X, pass, l.samples)
			}
		}
	}
	return nil
}

// emptyRow returns a row of n samples for a block that a sparse file omits. As in GDAL, they have the value for
// missing data, or else 0.
func (t *tiffFile) emptyRow(n int) []byte {
	text, _, _ := t.raw(tagNoData) // a damaged tag counts as missing
	var code uint64
	switch v, err := strconv.ParseFloat(string(bytes.Trim(text, "\x00 ")), 64); {
	case err != nil:
	case t.numbers == floatSamples:
		code = math.MaxUint64 // NaN, which that value becomes
	case v >= 0 && v < 1<<64:
		code = uint64(v)
	case v < 0 && v >= math.MinInt64:
		code = uint64(int64(v))
	}
	if t.bits%8 == 0 && t.order == binary.LittleEndian {
		code = bits.ReverseBytes64(code) >> (64 - t.bits)
	}
	eight := make([]byte, t.bits) // samples
	for i := range 8 * t.bits {
		eight[i/8] |= byte(code>>(t.bits-1-i%t.bits)&1) << (7 - i%8)
	}
	return bytes.Repeat(eight, (n+7)/8)
}

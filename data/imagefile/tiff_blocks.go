package imagefile

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"io"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/image/ccitt"
	"golang.org/x/image/tiff/lzw"
)

// These are the compression methods of a TIFF's blocks (tagCompression).
const (
	plain       = 1
	packedFax3  = 3
	packedFax4  = 4
	packedLZW   = 5
	packedJPEG  = 7
	packedZip   = 8
	packedBits  = 32773
	packedZip32 = 32946 // an older number for the same method
)

// These are the predictors (tagPredictor).
const (
	noPredictor    = 1
	wholePredictor = 2
	floatPredictor = 3
)

// tiffLayout says where the strips or tiles of an image are.
type tiffLayout struct {
	width, height    int // of a block
	across, down     int // blocks in a pass through the image
	passes, samples  int // passes, and bands in each
	offsets, lengths []uint32
}

// layout notices a truncated file before any memory is spent on its pixels.
func (t *tiffFile) layout() (l tiffLayout, err error) {
	l = tiffLayout{width: t.width, passes: 1, samples: t.samples}
	offsetTag, lengthTag := tagStripOffsets, tagStripLengths
	if t.entries[tagTileWidth] != nil {
		offsetTag, lengthTag = tagTileOffsets, tagTileLengths
		if l.width, err = t.value(tagTileWidth, 0); err == nil {
			l.height, err = t.value(tagTileHeight, 0)
		}
	} else {
		l.height, err = t.value(tagRowsPerStrip, uint32(t.height))
		l.height = min(l.height, t.height)
	}
	if err != nil || l.width < 1 || l.height < 1 || l.height > maxBytes/max(t.pixelBytes(), 8)/l.width {
		return l, errors.Join(err, fmt.Errorf("blocks of %d×%d pixels", l.width, l.height))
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

// blocks reads the strips or tiles. It leaves out the planes that are not wanted.
func (t *tiffFile) blocks(l tiffLayout, wanted func(band int) bool, use rowUser) error {
	row := (l.width*l.samples*t.bits + 7) / 8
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
		stored, err := t.at(int64(l.offsets[i])+t.shift, int(l.lengths[i]))
		if err != nil {
			return err
		}
		block, err := t.unpack(stored, at, l.samples)
		if err != nil {
			return err
		}
		for y := at.Min.Y; y < min(at.Max.Y, t.height); y, block = y+1, block[row:] {
			if len(block) < row {
				return errRows
			}
			use(block[:row], y*t.width+at.Min.X, min(at.Max.X, t.width)-at.Min.X, pass, l.samples)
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

// unpack decompresses a block and returns its samples, row by row.
func (t *tiffFile) unpack(stored []byte, at image.Rectangle, samples int) ([]byte, error) {
	if order, err := t.value(tagFillOrder, 1); err == nil && order == 2 && t.compression != packedJPEG {
		for i, v := range stored {
			stored[i] = bits.Reverse8(v)
		}
	}
	row := (at.Dx()*samples*t.bits + 7) / 8
	size := int64(row * at.Dy())
	var in io.Reader = bytes.NewReader(stored)
	switch t.compression {
	case plain:
	case packedFax3, packedFax4:
		format := ccitt.Group4
		if t.compression == packedFax3 {
			format = ccitt.Group3
			if options, err := t.value(tagFaxOptions, 0); err != nil || options != 0 {
				return nil, convert("TIFF with fax codes in two dimensions, or filled up to whole bytes")
			}
		}
		in = ccitt.NewReader(in, ccitt.MSB, format, at.Dx(), at.Dy(), &ccitt.Options{Invert: true})
	case packedLZW:
		in = lzw.NewReader(in, lzw.MSB, 8)
	case packedZip, packedZip32:
		z, err := zlib.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = z
	case packedBits:
		return unpackBits(stored, int(size))
	case packedJPEG:
		return t.jpegBlock(stored, at, samples)
	default:
		return nil, unsupported{fmt.Sprintf("this is TIFF with compression %d, which is not read: change that with libtiff, which keeps the values: tiffcp -c lzw OLD NEW.tif", t.compression)}
	}
	block, err := io.ReadAll(io.LimitReader(in, size))
	if int64(len(block)) < size {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	return block, t.addUp(block, row, samples)
}

// addUp reverses the predictor, which stores differences between neighbours.
func (t *tiffFile) addUp(block []byte, row, samples int) error {
	size := t.bits / 8
	switch {
	case t.predictor == noPredictor:
		return nil
	case t.bits%8 != 0, t.predictor != wholePredictor && (t.predictor != floatPredictor || t.numbers != floatSamples):
		return kind{name: "TIFF with a predictor of a rare kind, which is not read", remedy: throughTifffile}.error()
	}
	for line := range slices.Chunk(block, row) {
		if t.predictor == wholePredictor && size > 1 {
			addNumbers(line, size, samples, t.order == binary.BigEndian)
			continue
		}
		for i := samples; i < row; i++ {
			line[i] += line[i-samples]
		}
		if t.predictor == floatPredictor { // the row has the highest bytes of all numbers first
			for i, b := range slices.Clone(line) {
				line[i%(row/size)*size+i/(row/size)] = b
			}
		}
	}
	return nil
}

// addNumbers adds to each number of size bytes the one that is a distance before it.
func addNumbers(line []byte, size, distance int, bigEndian bool) {
	lowest, step := 0, 1
	if bigEndian {
		lowest, step = size-1, -1
	}
	for number := distance * size; number < len(line); number += size {
		for k, i, sum := 0, number+lowest, 0; k < size; k, i = k+1, i+step {
			sum = sum>>8 + int(line[i]) + int(line[i-distance*size])
			line[i] = byte(sum)
		}
	}
}

// unpackBits decodes PackBits. If a byte n is below 128, n + 1 literal bytes
// follow. If it is above 128, the next byte is repeated 257 − n times.
func unpackBits(stored []byte, size int) ([]byte, error) {
	block := make([]byte, 0, min(size, 64*len(stored)))
	for len(block) < size {
		if len(stored) < 2 {
			return nil, io.ErrUnexpectedEOF
		}
		n := int(stored[0])
		switch stored = stored[1:]; {
		case n < 128:
			n = min(n+1, len(stored))
			block, stored = append(block, stored[:n]...), stored[n:]
		case n > 128:
			block, stored = append(block, bytes.Repeat(stored[:1], 257-n)...), stored[1:]
		}
	}
	return block[:size], nil
}

// jpegBlock decodes a block that is a JPEG file. Its tables may be in the
// directory.
func (t *tiffFile) jpegBlock(stored []byte, at image.Rectangle, samples int) ([]byte, error) {
	tables, _, err := t.raw(tagJPEGTables)
	if err != nil || len(stored) < 4 {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	if len(tables) > 4 { // insert the tables without their first and last marker
		stored = slices.Concat(tables[:len(tables)-2], stored[2:])
	}
	if t.colours != asYCbCr && samples > 1 {
		stored = withAdobe(stored)
	}
	m, err := readJPEG(stored)
	if err != nil {
		return nil, err
	}
	read := m.Bounds()
	if read.Dx() < at.Dx() || read.Dy() < min(at.Dy(), t.height-at.Min.Y) {
		return nil, fmt.Errorf("a block of %v pixels, want %v", read.Size(), at.Size())
	}
	block := make([]byte, at.Dx()*at.Dy()*samples)
	for y := range min(at.Dy(), read.Dy()) {
		for x := range at.Dx() {
			to := block[(y*at.Dx()+x)*samples:][:samples]
			switch m := m.(type) {
			case *image.Gray:
				to[0] = m.GrayAt(x, y).Y
			case *image.CMYK: // image/jpeg assumes inverted values, but TIFF's are not
				c := m.CMYKAt(x, y)
				copy(to, []byte{255 - c.C, 255 - c.M, 255 - c.Y, 255 - c.K})
			case *image.YCbCr:
				c := m.YCbCrAt(x, y)
				r, g, b := color.YCbCrToRGB(c.Y, c.Cb, c.Cr)
				copy(to, []byte{r, g, b})
			default:
				c := color.NRGBAModel.Convert(m.At(x, y)).(color.NRGBA)
				copy(to, []byte{c.R, c.G, c.B})
			}
		}
	}
	return block, nil
}

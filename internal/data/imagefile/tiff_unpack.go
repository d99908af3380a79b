package imagefile

import (
	"bufio"
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"io"
	"math/bits"
	"slices"

	"golang.org/x/image/ccitt"
	"golang.org/x/image/tiff/lzw"

	"convoy/internal/system/bounded"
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

// inFillOrder returns the bytes of a block with the highest bit first.
func (t *tiffFile) inFillOrder(stored io.Reader) io.Reader {
	if order, err := t.value(tagFillOrder, 1); err == nil && order == 2 && t.compression != packedJPEG {
		return reversedBits{stored}
	}
	return stored
}

type reversedBits struct{ io.Reader }

func (r reversedBits) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	for i, v := range b[:n] {
		b[i] = bits.Reverse8(v)
	}
	return n, err
}

// A rowSource fills row with the samples of a block's next row.
type rowSource func(row []byte) error

// unpack decompresses a block.
func (t *tiffFile) unpack(stored *bufio.Reader, at image.Rectangle, samples int) (rowSource, error) {
	var in io.Reader = stored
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
		in = &packBitsReader{stored: stored}
	case packedJPEG:
		return t.jpegBlock(stored, at, samples)
	default:
		return nil, t.otherCompression()
	}
	return func(row []byte) error {
		if _, err := io.ReadFull(in, row); err != nil {
			return errors.Join(err, io.ErrUnexpectedEOF)
		}
		return t.addUp(row, samples)
	}, nil
}

// beyondLibtiff names the compression methods for which libtiff has no decoder.
var beyondLibtiff = map[int]string{
	33003: JPEG2000, 33004: JPEG2000, 33005: JPEG2000, 34712: JPEG2000, 22610: "JPEG XR", 34934: "JPEG XR", 34933: "PNG", 50002: JPEGXL, 52546: JPEGXL,
}

// otherCompression returns the error for a method that is not read.
func (t *tiffFile) otherCompression() error {
	name, found := beyondLibtiff[t.compression]
	if !found {
		return unsupported{fmt.Sprintf("this is TIFF with compression %d, which is not read: change that with libtiff, which keeps the values: tiffcp -c lzw OLD NEW.tif", t.compression)}
	}
	colours := t.colours
	if colours == asYCbCr { // which the decoders convert
		colours = asRGB
	}
	return unsupported{fmt.Sprintf("this is TIFF with %s compression, which is not read: Python's tifffile and imagecodecs keep its values and channels: "+
		"`s = tifffile.TiffFile('OLD').series[0]; tifffile.imwrite('NEW.tif', s.asarray(), photometric=%d, compression='zlib', metadata={'axes': s.axes})`", name, colours)}
}

// addUp reverses the predictor, which stores differences between neighbours. As in libtiff, PackBits has none.
func (t *tiffFile) addUp(row []byte, samples int) error {
	size := t.bits / 8
	switch {
	case t.predictor == noPredictor, t.compression == packedBits:
		return nil
	case t.bits%8 != 0, t.predictor != wholePredictor && (t.predictor != floatPredictor || t.numbers != floatSamples):
		return kind{name: "TIFF with a predictor of a rare kind, which is not read", remedy: throughTifffile}.error()
	case t.predictor == wholePredictor && size > 1:
		addNumbers(row, size, samples, t.order == binary.BigEndian)
		return nil
	}
	for i := samples; i < len(row); i++ {
		row[i] += row[i-samples]
	}
	if n := len(row) / size; t.predictor == floatPredictor { // the row has the highest bytes of all numbers first
		for i, b := range slices.Clone(row) {
			row[i%n*size+i/n] = b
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

// packBitsReader decodes PackBits. If a byte n is below 128, n + 1 literal bytes
// follow. If it is above 128, the next byte is repeated 257 − n times.
type packBitsReader struct {
	stored  *bufio.Reader
	left    int // bytes of the current run
	literal bool
	value   byte // of a run that is not literal
}

func (r *packBitsReader) Read(b []byte) (n int, err error) {
	for r.left == 0 {
		switch code, err := r.stored.ReadByte(); {
		case err != nil:
			return 0, err
		case code < 128:
			r.left, r.literal = int(code)+1, true
		case code > 128:
			if r.value, err = r.stored.ReadByte(); err != nil {
				return 0, err
			}
			r.left, r.literal = 257-int(code), false
		}
	}
	n = min(len(b), r.left)
	if r.literal {
		n, err = r.stored.Read(b[:n])
	} else {
		for i := range b[:n] {
			b[i] = r.value
		}
	}
	r.left -= n
	return n, err
}

// UnpackBits returns the first size bytes of a PackBits stream.
func UnpackBits(stored []byte, size int) ([]byte, error) {
	if size > 64*len(stored) { // two bytes give at most 128
		return nil, io.ErrUnexpectedEOF
	}
	block := make([]byte, size)
	if _, err := io.ReadFull(&packBitsReader{stored: bufio.NewReader(bytes.NewReader(stored))}, block); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	return block, nil
}

// jpegBlock decodes a block that is a JPEG file. Its tables may be in the
// directory.
func (t *tiffFile) jpegBlock(in io.Reader, at image.Rectangle, samples int) (rowSource, error) {
	stored, errRead := bounded.ReadAll(in, bounded.Large())
	tables, _, err := t.raw(tagJPEGTables)
	if errRead != nil || err != nil || len(stored) < 4 {
		return nil, errors.Join(errRead, err, io.ErrUnexpectedEOF)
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
	y, line := 0, make([]byte, at.Dx()*samples) // which is longer than a row if the file declares fewer than 8 bits
	return func(row []byte) error {
		if y < read.Dy() {
			jpegRow(line, m, y, samples)
		}
		copy(row, line)
		y++
		return nil
	}, nil
}

func jpegRow(row []byte, m image.Image, y, samples int) {
	for x := range len(row) / samples {
		to := row[x*samples:][:samples]
		switch m := m.(type) {
		case *image.Gray:
			to[0] = m.GrayAt(x, y).Y
		case *image.CMYK: // image/jpeg assumes inverted values, but TIFF's are not
			c := m.CMYKAt(x, y)
			copy(to, []byte{255 - c.C, 255 - c.M, 255 - c.Y, 255 - c.K})
		case *image.YCbCr:
			r, g, b := jfifToRGB(m.YCbCrAt(x, y))
			copy(to, []byte{r, g, b})
		case *image.RGBA:
			c := m.RGBAAt(x, y)
			copy(to, []byte{c.R, c.G, c.B})
		default:
			c := color.NRGBAModel.Convert(m.At(x, y)).(color.NRGBA)
			copy(to, []byte{c.R, c.G, c.B})
		}
	}
}

package imagefile

import (
	"bytes"
	"compress/zlib"
	"errors"
	"fmt"
	"image"
	"image/color"
	"io"
	"math/bits"
	"slices"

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

// blocks reads all strips or tiles into an image of four bytes a pixel.
func (t *tiffFile) blocks(pix []byte) error {
	width, height := t.width, t.height
	offsetTag, lengthTag := tagStripOffsets, tagStripLengths
	var err error
	if t.entries[tagTileWidth] != nil {
		offsetTag, lengthTag = tagTileOffsets, tagTileLengths
		if width, err = t.value(tagTileWidth, 0); err == nil {
			height, err = t.value(tagTileHeight, 0)
		}
	} else {
		height, err = t.value(tagRowsPerStrip, uint32(height))
		height = min(height, t.height)
	}
	if err != nil || width < 1 || height < 1 || width*height > MaxPixels {
		return errors.Join(err, fmt.Errorf("blocks of %d×%d pixels", width, height))
	}
	offsets, err := t.values(offsetTag)
	if err != nil {
		return err
	}
	lengths, err := t.values(lengthTag)
	if err != nil {
		return err
	}
	across, down := (t.width+width-1)/width, (t.height+height-1)/height
	passes, samples := 1, t.samples // passes through the image, and channels in each
	if t.planes {
		passes, samples = t.samples, 1
	}
	if len(lengths) == 0 && len(offsets) == 1 { // allowed for uncompressed files
		lengths = []uint32{uint32(t.size - int64(offsets[0]))}
	}
	if n := passes * across * down; len(offsets) < n || len(lengths) < n {
		return fmt.Errorf("%d blocks of %d", min(len(offsets), len(lengths)), n)
	}
	for i := range min(passes, 4) * across * down {
		column, line, pass := i%across, i/across%down, i/across/down
		at := image.Rect(column*width, line*height, column*width+width, line*height+height)
		if t.entries[tagTileWidth] == nil {
			at.Max.Y = min(at.Max.Y, t.height)
		}
		stored, err := t.at(int64(offsets[i]), int(lengths[i]))
		if err != nil {
			return err
		}
		block, err := t.unpack(stored, at, samples)
		if err != nil {
			return err
		}
		if err := t.place(pix, block, at, width, pass, samples); err != nil {
			return err
		}
	}
	return nil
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
		return nil, convert(fmt.Sprintf("TIFF with compression %d", t.compression))
	}
	block, err := io.ReadAll(io.LimitReader(in, size))
	if int64(len(block)) < size {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	return block, t.addUp(block, row, samples)
}

// addUp reverses the predictor, which stores differences between neighbours.
func (t *tiffFile) addUp(block []byte, row, samples int) error {
	switch {
	case t.predictor == 1:
		return nil
	case t.predictor != 2 || t.bits != 8:
		return convert("TIFF with a predictor of a rare kind")
	}
	for ; len(block) >= row; block = block[row:] {
		for i := samples; i < row; i++ {
			block[i] += block[i-samples]
		}
	}
	return nil
}

// unpackBits decodes PackBits. If a byte n is below 128, n + 1 literal bytes
// follow. If it is above 128, the next byte is repeated 257 − n times.
func unpackBits(stored []byte, size int) ([]byte, error) {
	block := make([]byte, 0, size)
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

package imagefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"math/bits"
)

// A BMP file has a file header, an information header of one of several
// lengths, a palette or masks, and the rows from bottom to top.
// golang.org/x/image/bmp does not support run-length encoding, 16 bits a pixel
// and OS/2's header.
// https://learn.microsoft.com/en-us/windows/win32/gdi/bitmap-storage

func isBMP(head []byte) bool {
	return has(head, 0, "BM") && len(head) >= 18 && binary.LittleEndian.Uint32(head[14:]) <= 256
}

// These are the ways in which a BMP stores pixels.
const (
	bmpPlain = iota
	bmpRuns8
	bmpRuns4
	bmpMasks
	bmpMasksAlpha = 6
)

const (
	bmpFileHeader = 14
	bmpOS2Header  = 12
)

// bmpFile holds the content of the headers.
type bmpFile struct {
	width, height int
	topDown       bool
	bits          int // bits a pixel
	storage       int
	pixels        int // offset of the pixels
	colours       color.Palette
	masks         [4]uint32 // red, green, blue, alpha
}

func bmpHeader(f file) (Header, error) {
	head, err := f.upTo(0, 2048)
	if err != nil {
		return Header{}, err
	}
	b, err := parseBMP(head)
	return Header{Height: b.height, Width: b.width}, err
}

func parseBMP(content []byte) (b bmpFile, err error) {
	le := binary.LittleEndian
	info := content[bmpFileHeader:]
	size := int(le.Uint32(info))
	if len(info) < size || size < bmpOS2Header || size > bmpOS2Header && size < 40 {
		return b, fmt.Errorf("a header of %d bytes", size)
	}
	b.pixels = int(le.Uint32(content[10:]))
	entry, used := 4, 0
	if size == bmpOS2Header {
		b.width, b.height, b.bits, entry = int(le.Uint16(info[4:])), int(le.Uint16(info[6:])), int(le.Uint16(info[10:])), 3
	} else {
		b.width, b.height, b.bits = int(int32(le.Uint32(info[4:]))), int(int32(le.Uint32(info[8:]))), int(le.Uint16(info[14:]))
		b.storage, used = int(le.Uint32(info[16:])), int(le.Uint32(info[32:]))
	}
	if b.height < 0 {
		b.height, b.topDown = -b.height, true
	}
	if b.storage > bmpMasks && b.storage != bmpMasksAlpha {
		return b, convert("BMP with another format inside")
	}
	switch b.bits {
	case 1, 2, 4, 8:
		return b, b.palette(info[size:], entry, used)
	case 16, 24, 32:
		return b, b.findMasks(info, size)
	}
	return b, fmt.Errorf("%d bits a pixel", b.bits)
}

// palette reads the colours between the header and the pixels.
func (b *bmpFile) palette(table []byte, entry, used int) error {
	if used <= 0 || used > 1<<b.bits {
		used = 1 << b.bits
	}
	used = min(used, len(table)/entry)
	for i := range used {
		c := table[i*entry:]
		b.colours = append(b.colours, color.NRGBA{c[2], c[1], c[0], 0xff})
	}
	if used == 0 {
		return errors.New("it has no palette")
	}
	return nil
}

// findMasks determines which bits of a pixel hold which colour. It uses alpha
// only if there is a mask for it, because the fourth byte has no meaning in
// other files.
func (b *bmpFile) findMasks(info []byte, size int) error {
	b.masks = [4]uint32{0xff0000, 0xff00, 0xff, 0}
	if b.bits == 16 {
		b.masks = [4]uint32{0x7c00, 0x3e0, 0x1f, 0}
	}
	if b.storage != bmpMasks && b.storage != bmpMasksAlpha {
		return nil
	}
	n := 3 // they follow the short header and are part of the longer ones
	if size >= 56 || b.storage == bmpMasksAlpha {
		n = 4
	}
	if len(info) < 40+4*n {
		return errors.New("it has no masks")
	}
	for i := range n {
		b.masks[i] = binary.LittleEndian.Uint32(info[40+4*i:])
		if wide := bits.OnesCount32(b.masks[i]); wide > 8 {
			return convert(fmt.Sprintf("BMP with %d bits a channel", wide))
		}
	}
	b.storage = bmpPlain
	return nil
}

func decodeBMP(content []byte) (image.Image, error) {
	b, err := parseBMP(content)
	if err != nil {
		return nil, err
	}
	if b.pixels > len(content) {
		return nil, errors.New("its pixels are missing")
	}
	rows := content[b.pixels:]
	at := image.Rect(0, 0, b.width, b.height)
	if b.colours == nil {
		return b.trueColour(rows, at)
	}
	m := image.NewPaletted(at, b.colours)
	if b.storage == bmpRuns8 || b.storage == bmpRuns4 {
		err = b.runs(m, bytes.NewReader(rows))
	} else {
		err = b.indices(m, rows)
	}
	if err != nil {
		return nil, err
	}
	return grey(m), nil
}

// row returns row y of an image as it is stored.
func (b *bmpFile) row(rows []byte, y int) ([]byte, error) {
	size := (b.width*b.bits + 31) / 32 * 4
	if !b.topDown {
		y = b.height - 1 - y
	}
	if len(rows) < y*size+(b.width*b.bits+7)/8 {
		return nil, errRows
	}
	return rows[y*size:], nil
}

func (b *bmpFile) indices(m *image.Paletted, rows []byte) error {
	for y := range b.height {
		row, err := b.row(rows, y)
		if err != nil {
			return err
		}
		for x := range b.width {
			bit := x * b.bits
			m.Pix[y*m.Stride+x] = row[bit/8] >> (8 - b.bits - bit%8) & (1<<b.bits - 1)
		}
	}
	return nil
}

// trueColour reads pixels without a palette. It widens values of fewer than 8
// bits as Pillow does: v·255 ÷ maximum, rounded down.
func (b *bmpFile) trueColour(rows []byte, at image.Rectangle) (image.Image, error) {
	m := image.NewNRGBA(at)
	opaque := true // if all pixels are fully transparent, ignore alpha
	for y := range b.height {
		row, err := b.row(rows, y)
		if err != nil {
			return nil, err
		}
		for x := range b.width {
			v, from := uint32(0), row[x*b.bits/8:]
			for i := range b.bits / 8 {
				v |= uint32(from[i]) << (8 * i)
			}
			to := m.Pix[y*m.Stride+4*x:]
			for i, mask := range b.masks {
				if mask != 0 {
					low := bits.TrailingZeros32(mask)
					to[i] = byte(v & mask >> low * 255 / (mask >> low))
				}
			}
			opaque = opaque && to[3] == 0
		}
	}
	if opaque {
		for i := 3; i < len(m.Pix); i += 4 {
			m.Pix[i] = 0xff
		}
	}
	return m, nil
}

// runs decodes run lengths, and the escape codes after a length of 0.
func (b *bmpFile) runs(m *image.Paletted, in *bytes.Reader) error {
	x, y := 0, 0 // y counts from the bottom
	put := func(v byte) {
		if x < b.width && y < b.height {
			m.Pix[(b.height-1-y)*m.Stride+x] = v
		}
		x++
	}
	// pixels writes n pixels. next returns 8 bits at a time.
	pixels := func(n int, next func() byte) {
		for i := 0; i < n; i++ {
			v := next()
			if b.storage == bmpRuns8 {
				put(v)
				continue
			}
			put(v >> 4)
			if i++; i < n {
				put(v & 0xf)
			}
		}
	}
	var pair [2]byte
	for y < b.height {
		if n, _ := in.Read(pair[:]); n < 2 {
			return errRows
		}
		count, v := int(pair[0]), pair[1]
		switch {
		case count > 0:
			pixels(count, func() byte { return v })
		case v == 0: // the end of a row
			x, y = 0, y+1
		case v == 1: // the end
			return nil
		case v == 2: // a step right and up
			if n, _ := in.Read(pair[:]); n < 2 {
				return errRows
			}
			x, y = x+int(pair[0]), y+int(pair[1])
		default: // v unencoded pixels, padded to an even number of bytes
			stored := int(v)
			if b.storage == bmpRuns4 {
				stored = (stored + 1) / 2
			}
			plain := make([]byte, stored+stored%2)
			if n, _ := in.Read(plain); n < stored {
				return errRows
			}
			pixels(int(v), func() byte { first := plain[0]; plain = plain[1:]; return first })
		}
	}
	return nil
}

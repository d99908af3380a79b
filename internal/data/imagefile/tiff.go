package imagefile

import (
	"cmp"
	"errors"
	"fmt"
	"image"
	"image/color"
	"math"
	"slices"
)

// TIFF is defined by TIFF 6.0 (Adobe, 1992) and its technical notes 1 and 2.
// golang.org/x/image provides the decoders for LZW and fax codes. Its own TIFF
// reader does not support separate planes, JPEG blocks, CMYK, and 2 and 4 bits.

func isTIFF(head []byte) bool { return has(head, 0, "II*\x00", "MM\x00*", "II+\x00", "MM\x00+") }

// These are the tags in a TIFF file's directory.
const (
	tagReduced       = 254
	tagWidth         = 256
	tagHeight        = 257
	tagBits          = 258
	tagCompression   = 259
	tagColours       = 262
	tagFillOrder     = 266
	tagDescription   = 270
	tagStripOffsets  = 273
	tagSamples       = 277
	tagRowsPerStrip  = 278
	tagStripLengths  = 279
	tagPlanes        = 284
	tagFaxOptions    = 292
	tagPredictor     = 317
	tagPalette       = 320
	tagTileWidth     = 322
	tagTileHeight    = 323
	tagTileOffsets   = 324
	tagTileLengths   = 325
	tagExtraSamples  = 338
	tagSampleFormat  = 339
	tagJPEGTables    = 347
	tagXMP           = 700
	tagDepth         = 32997 // of a volume
	tagNoData        = 42113 // GDAL's, as text
	tagRawDimensions = 50706 // DNG's version
)

// These are the meanings of a TIFF's samples (tagColours).
const (
	whiteIsZero = 0
	blackIsZero = 1
	asRGB       = 2
	asPalette   = 3
	asCMYK      = 5
	asYCbCr     = 6
)

// tiffChannels has the number of samples that each meaning needs.
var tiffChannels = map[int]int{whiteIsZero: 1, blackIsZero: 1, asRGB: 3, asPalette: 1, asCMYK: 4, asYCbCr: 3}

// tiffFile holds the content of the directory.
type tiffFile struct {
	directory
	width, height int
	bits          int // bits a sample
	samples       int // samples a pixel
	numbers       int // their type
	colours       int
	compression   int
	predictor     int
	planes        bool      // each channel is stored separately
	alpha         int       // index of the opacity channel, or 0
	multiplied    bool      // colours are multiplied by opacity
	shift         int64     // see page
	rows          *rowPages // if each page is one row; width, height and samples are then those of the joined image
}

func tiffHeader(f file) (Header, error) {
	t, err := parseTIFF(f)
	if err != nil {
		return Header{}, err
	}
	h := Header{Height: t.height, Width: t.width, Orientation: t.orientation(), Depth: t.depth(), PixelBytes: t.pixelBytes(), ManyBands: t.manyBands()}
	h.ExtraBytes = t.extraBytes()
	if h.Orientation == 0 {
		if xmp, _, err := t.raw(tagXMP); err == nil {
			h.Orientation = xmpOrientation(xmp)
		}
	}
	return h, nil
}

func (t *tiffFile) pixelBytes() int { return (t.samples*t.bits + 7) / 8 }

func (t *tiffFile) manyBands() bool { return t.samples > 8 || t.samples > 4 && t.depth() != Plain }

func parseTIFF(f file) (t tiffFile, err error) {
	if t.directory, err = newDirectory(f); err != nil {
		return t, err
	}
	if err = t.parse(); err == nil {
		err = t.joinRows()
	}
	return t, err
}

// parse interprets t's directory.
func (t *tiffFile) parse() (err error) {
	var reduced, planes int
	for _, tag := range []struct {
		into      *int
		number    int
		otherwise uint32
	}{
		{&t.width, tagWidth, 0},
		{&t.height, tagHeight, 0},
		{&t.bits, tagBits, 1},
		{&t.samples, tagSamples, 1},
		{&t.colours, tagColours, blackIsZero},
		{&t.compression, tagCompression, plain},
		{&t.predictor, tagPredictor, 1},
		{&planes, tagPlanes, 1},
		{&t.numbers, tagSampleFormat, unsignedSamples},
		{&reduced, tagReduced, 0},
	} {
		if *tag.into, err = t.value(tag.number, tag.otherwise); err != nil {
			return err
		}
	}
	t.planes = planes == 2 && t.samples > 1
	if t.entries[tagRawDimensions] != nil || reduced&1 == 1 {
		return kind{name: "camera raw, or a TIFF that begins with a thumbnail", remedy: exportIt}.error()
	}
	return cmp.Or(t.checkNumbers(), t.checkColours())
}

// checkColours determines the meaning of the channels.
func (t *tiffFile) checkColours() error {
	wanted := tiffChannels[t.colours]
	bits, err := t.values(tagBits)
	switch {
	case err != nil:
		return err
	case len(slices.Compact(bits[:min(len(bits), t.samples)])) > 1:
		return t.convert("TIFF whose channels have different numbers of bits")
	case wanted == 0:
		return t.convert("TIFF with colours of a rare kind")
	case t.samples < wanted || t.samples > math.MaxUint16:
		return fmt.Errorf("%d channels", t.samples)
	case t.colours == asYCbCr && t.compression != packedJPEG:
		return convert("TIFF with colours as YCbCr")
	}
	extra, err := t.value(tagExtraSamples, 0)
	if t.samples > wanted && wanted < 4 && (extra == 1 || extra == 2) {
		t.alpha, t.multiplied = wanted, extra == 1
	}
	return err
}

// convert returns the error for a kind of TIFF that is not read. PNG holds only unsigned numbers of 8 or 16 bits,
// and ImageMagick scales or clips all others.
func (t *tiffFile) convert(name string) error {
	if t.numbers == unsignedSamples && (t.bits <= 8 || t.bits == 16) {
		return convert(name)
	}
	return kind{name: name + ", which is not read", remedy: throughGDAL}.error()
}

func decodeTIFF(content []byte) (image.Image, error) {
	t, err := parseTIFF(fileOf(content))
	if err != nil {
		return nil, err
	}
	if t.manyBands() {
		return nil, moreBands(t.samples)
	}
	read, err := t.reader()
	if err != nil {
		return nil, err
	}
	// Four bytes a pixel suffice for every kind: grey or an index with opacity,
	// RGB with opacity, or CMYK.
	m := image.NewNRGBA(image.Rect(0, 0, t.width, t.height))
	if err := read(func(band int) bool { return band < 4 }, t.placer(m.Pix)); err != nil {
		return nil, err
	}
	return t.image(m)
}

// image converts the samples to an image, according to their meaning.
func (t *tiffFile) image(m *image.NRGBA) (image.Image, error) {
	switch t.colours {
	case asCMYK:
		return &image.CMYK{Pix: m.Pix, Stride: m.Stride, Rect: m.Rect}, nil
	case asPalette:
		return t.paletted(m)
	case whiteIsZero, blackIsZero:
		if t.alpha == 0 {
			return t.grey(m), nil
		}
	}
	for p := m.Pix; len(p) >= 4; p = p[4:] {
		if t.colours < asRGB { // grey with opacity
			p[3] = p[1]
			p[1], p[2] = p[0], p[0]
		}
		if t.alpha == 0 {
			p[3] = 0xff
		} else if t.multiplied && p[3] > 0 {
			for c := range 3 {
				p[c] = byte(min(255, (uint32(p[c])*255+uint32(p[3])/2)/uint32(p[3])))
			}
		}
		if t.colours == whiteIsZero {
			p[0], p[1], p[2] = 255-p[0], 255-p[1], 255-p[2]
		}
	}
	return m, nil
}

// grey returns the first channel as a grey image.
func (t *tiffFile) grey(m *image.NRGBA) image.Image {
	g := image.NewGray(m.Rect)
	for i := range g.Pix {
		g.Pix[i] = m.Pix[4*i]
		if t.colours == whiteIsZero {
			g.Pix[i] = 255 - g.Pix[i]
		}
	}
	return g
}

func (t *tiffFile) paletted(m *image.NRGBA) (image.Image, error) {
	table, err := t.values(tagPalette)
	n := len(table) / 3
	if err != nil || n == 0 {
		return nil, errors.Join(err, errors.New("it has no palette"))
	}
	shift := 8
	if slices.Max(table) > 255 {
		shift = 0
	}
	p := image.NewPaletted(m.Rect, nil)
	for i := range min(n, 256) {
		// Values have 16 bits, but some programs write 8.
		c := func(k int) uint8 { return uint8(table[k*n+i] << shift >> 8) }
		p.Palette = append(p.Palette, color.NRGBA{c(0), c(1), c(2), 0xff})
	}
	for i := range p.Pix {
		p.Pix[i] = m.Pix[4*i]
	}
	return p, nil
}

// placer copies samples to an image of four bytes a pixel. Colours are widened to 8 bits; indices into
// a palette stay unchanged.
func (t *tiffFile) placer(pix []byte) rowUser {
	scale := byte(1)
	if t.colours != asPalette {
		scale = byte(255 / (1<<t.bits - 1))
	}
	return func(line []byte, pixel, width, first, n int) {
		for x := range width {
			to := pix[4*(pixel+x):]
			for c := range min(n, 4-first) {
				bit := (x*n + c) * t.bits
				to[first+c] = line[bit/8] >> (8 - t.bits - bit%8) & byte(1<<t.bits-1) * scale
			}
		}
	}
}

// Package imagefile reads common image files: PNG, JPEG, BMP, GIF, WebP, TIFF
// and PNM. It recognises a format by the file's first bytes, not by its name.
//
// An image has 8 bits a channel and is grey or RGB. Files with fewer bits or a
// palette are converted, which loses nothing. Files with more bits a channel
// would lose some, so they are rejected with a remedy. Images are returned
// upright, according to the orientation that cameras record in Exif. All
// arithmetic uses integers, so every machine reads the same bytes.
//
// If a format leaves a choice, pixels follow Pillow, with which most data sets
// of the field were read. JPEG is the exception: image/jpeg repeats the samples
// of smaller colour planes, while Pillow interpolates them.
package imagefile

import (
	"errors"
	"fmt"
	"image"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/codec"
)

// Header describes an image. It can be read without decoding pixels.
type Header struct {
	Format        string // "JPEG"
	Height, Width int    // of the upright image, in pixels
	Orientation   Orientation
}

// These limits keep a small file from requesting unlimited memory. Photographs
// have up to about 100 megapixels.
const (
	MaxSide   = codec.MaxSide   // 2¹⁴
	MaxPixels = codec.MaxPixels // 2²⁷
)

func (h Header) check() error {
	switch {
	case h.Height < 1 || h.Width < 1:
		return fmt.Errorf("this %s file says that it is %d×%d pixels large: save the image again", h.Format, h.Width, h.Height)
	case h.Height > MaxSide || h.Width > MaxSide || h.Height*h.Width > MaxPixels:
		return fmt.Errorf("the image has %d×%d pixels, and sides of at most %d with %d million pixels in all are read: make it smaller",
			h.Width, h.Height, MaxSide, MaxPixels/1_000_000)
	}
	return nil
}

// format is a supported file format.
type format struct {
	name string
	// is recognises the format by the file's first bytes, at most sniffed.
	is func(head []byte) bool
	// header reads the size of the stored image and its orientation.
	header func(f file) (Header, error)
	decode func(content []byte) (image.Image, error)
	unread func(content []byte) Loss
}

var formats = []format{
	{"PNG", starts("\x89PNG\r\n\x1a\n"), pngHeader, decodePNG, pngUnread},
	{"JPEG", starts("\xff\xd8"), jpegHeader, decodeJPEG, jpegUnread},
	{"GIF", starts("GIF87a", "GIF89a"), gifHeader, decodeGIF, gifUnread},
	{"BMP", isBMP, bmpHeader, decodeBMP, nothingUnread},
	{"WebP", isWebP, webpHeader, decodeWebP, webpUnread},
	{"TIFF", isTIFF, tiffHeader, decodeTIFF, tiffUnread},
	{"PNM", isPNM, pnmHeader, decodePNM, pnmUnread},
}

// sniffed is the number of bytes at a file's start that are needed to recognise
// its format.
const sniffed = 1024

// formatOf recognises a file's format. For an unsupported file, the error says
// what it is.
func formatOf(f file) (format, error) {
	head, err := f.upTo(0, sniffed)
	if err != nil {
		return format{}, err
	}
	if err := foreign(head, f.size); err != nil {
		return format{}, err
	}
	for _, known := range formats {
		if known.is(head) {
			return known, nil
		}
	}
	return format{}, errors.New("this is not an image in a format that is read: convert it to PNG or JPEG")
}

// ReadHeader reads the size and orientation of the image in a file. size is
// the file's size in bytes. ReadHeader reads little of the file, and no pixels.
func ReadHeader(r io.ReaderAt, size int64) (Header, error) {
	_, h, err := open(file{r, size})
	return h, err
}

func open(f file) (format, Header, error) {
	found, err := formatOf(f)
	if err != nil {
		return format{}, Header{}, err
	}
	h, err := found.header(f)
	if err != nil {
		return format{}, Header{}, wrong(found.name, err)
	}
	h.Format = found.name
	if h.Orientation.swaps() {
		h.Height, h.Width = h.Width, h.Height
	}
	return found, h, h.check()
}

// Image holds decoded pixels, channel by channel, row by row.
type Image struct {
	Header
	Channels    int // 1 is grey, 3 is RGB
	Pixels      []byte
	Transparent bool // some pixels were transparent and have the background's colour mixed in
	Lost        Loss
}

// Decode decodes an image file. It blends transparent pixels with the
// background; without a background, they are an error.
func Decode(content []byte, on Background) (*Image, error) {
	if !on.valid() {
		return nil, fmt.Errorf("background %q: choose %s or %s", on, White, Black)
	}
	found, h, err := open(fileOf(content))
	if err != nil {
		return nil, err
	}
	m, err := found.decode(content)
	if err != nil {
		return nil, wrong(found.name, err)
	}
	if !eightBits(m) {
		return nil, moreBits(16)
	}
	p := &Image{Header: h, Lost: found.unread(content)}
	if err := p.fill(m, on); err != nil {
		return nil, err
	}
	p.Orientation.Apply(p.Pixels, p.Channels, m.Bounds().Dy(), m.Bounds().Dx())
	return p, nil
}

// unsupported is the error for a valid file of an unsupported kind. It contains
// the remedy.
type unsupported struct{ message string }

func (u unsupported) Error() string { return u.message }

// wrong explains why a file in a known format cannot be read.
func wrong(format string, err error) error {
	if u, is := errors.AsType[unsupported](err); is {
		return u
	}
	// image/png returns an early end of the file only as text.
	if errors.Is(err, io.EOF) || strings.Contains(err.Error(), io.ErrUnexpectedEOF.Error()) {
		return fmt.Errorf("this %s file ends too early: copy or download it again", format)
	}
	return fmt.Errorf("this %s file is damaged (%w): copy or download it again", format, err)
}

// endings lists the endings of image files. It includes formats that cannot be
// decoded, so that such a file is an error and is not silently ignored.
var endings = []string{
	".png", ".apng", ".jpg", ".jpeg", ".jpe", ".jfif", ".jif", ".bmp", ".dib", ".gif", ".webp", ".tif", ".tiff",
	".ppm", ".pgm", ".pbm", ".pnm", ".pam", ".heic", ".heif", ".hif", ".avif", ".jp2", ".jxl",
}

// HasEnding reports whether a file's name has the ending of an image file, in
// upper or lower case.
func HasEnding(name string) bool {
	return slices.Contains(endings, strings.ToLower(filepath.Ext(name)))
}

// HasSignature reports whether a file can be opened, and its first bytes show that it is an image.
// BMP and PNM do not count: a text may begin like them.
func HasSignature[F io.ReadCloser](open func(name string) (F, error), name string) bool {
	f, err := open(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read
	head, err := io.ReadAll(io.LimitReader(f, 12))
	return err == nil && (isWebP(head) || has(head, 0, "\x89PNG\r\n\x1a\n", "\xff\xd8\xff", "GIF87a", "GIF89a", "II*\x00", "MM\x00*"))
}

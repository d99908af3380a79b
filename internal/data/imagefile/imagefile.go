// Package imagefile reads common image files: PNG, JPEG, BMP, GIF, WebP, TIFF
// and PNM. It recognises a format by the file's first bytes, not by its name.
//
// An image has 8 bits a channel and is grey or RGB. Files with fewer bits or a
// palette are converted, which loses nothing. Files with more bits, or with signed
// or floating-point numbers, need an intensity window. Images are returned
// upright, according to the orientation that cameras record in Exif. Every
// machine reads the same bytes.
//
// If a format leaves a choice, pixels follow Pillow, with which most data sets
// of the field were read. JPEG is the exception: its decoder repeats the samples
// of smaller colour planes, while Pillow interpolates them.
//
// recognise.go decides which files count as images. tiff_pages.go reads channels that are pages of
// a TIFF file, in the order that tiff_description.go finds, and tiff_rows.go joins pages that are rows.
// internal/data/dataset/losses.go words the caution about unread pages.
package imagefile

import (
	"errors"
	"fmt"
	"image"
	"io"
	"strings"

	"convoy/internal/data/codec"
	"convoy/internal/data/pngfile"
	"convoy/internal/job/coding"
	"convoy/job"
)

// Header describes an image. It can be read without decoding pixels.
type Header struct {
	Format        string // "JPEG"
	Height, Width int    // of the upright image, in pixels
	Orientation   Orientation
	Depth         Depth
	// PixelBytes is the size of all bands of a pixel, unpacked. It may be 0 if the format limits that to 8.
	PixelBytes int
	// ExtraBytes is the memory that decoding this file needs beyond the usual; see Memory.
	ExtraBytes int64
	ManyBands  bool // it can be decoded only with chosen bands
}

// These limits keep a small file from requesting unlimited memory. Photographs
// have up to about 100 megapixels.
const (
	MaxSide   = codec.MaxSide   // 2¹⁴
	MaxPixels = codec.MaxPixels // 2²⁷
	maxBytes  = 8 * MaxPixels   // of all bands, unpacked
)

func (h Header) check() error {
	switch {
	case h.Height < 1 || h.Width < 1:
		return fmt.Errorf("this %s file says that it is %d×%d pixels large: save the image again", h.Format, h.Width, h.Height)
	case h.Height > MaxSide || h.Width > MaxSide || h.Height*h.Width > MaxPixels:
		return fmt.Errorf("the image has %d×%d pixels, and sides of at most %d with %d million pixels in all are read: make it smaller",
			h.Width, h.Height, MaxSide, MaxPixels/1_000_000)
	case h.Height*h.Width*h.PixelBytes > maxBytes:
		return fmt.Errorf("the image has %d×%d pixels of %d bytes, and at most 1 GiB is read: make it smaller", h.Width, h.Height, h.PixelBytes)
	}
	return nil
}

// These are the bytes for a pixel that decoding usually allocates, with or without chosen bands.
const (
	plainPixel = 10 // the format's planes, the result, its opacity, and a plane to turn it
	deepPixel  = 16 // more for an image that is not Plain: three bands and the opacity in float32
)

// Memory returns the bytes that Decode or ReadSamples needs besides the file.
func (h Header) Memory() int64 {
	pixel := int64(plainPixel)
	if h.Depth != Plain {
		pixel += deepPixel
	}
	return int64(h.Height)*int64(h.Width)*pixel + h.ExtraBytes
}

// format is a supported file format.
type format struct {
	name string
	// is recognises the format by the file's first bytes, at most sniffed.
	is func(head []byte) bool
	// header reads the size of the stored image and its orientation.
	header func(f file) (Header, error)
	decode func(content []byte) (image.Image, error) // nil if samples reads all files
	// samples replaces decode if the depth is not Plain, or bands are chosen. If it is nil, they are
	// taken from the result of decode.
	samples func(content []byte, chosen job.Bands) (*Samples, error)
	unread  func(content []byte) Loss
}

var formats = []format{
	{"PNG", starts("\x89PNG\r\n\x1a\n"), pngHeader, decodePNG, pngSamples, pngUnread},
	{"JPEG", starts("\xff\xd8"), jpegHeader, decodeJPEG, nil, jpegUnread},
	{"GIF", starts("GIF87a", "GIF89a"), gifHeader, decodeGIF, nil, gifUnread},
	{"BMP", isBMP, bmpHeader, decodeBMP, nil, nothingUnread},
	{"WebP", isWebP, webpHeader, decodeWebP, nil, webpUnread},
	{"TIFF", isTIFF, tiffHeader, decodeTIFF, tiffSamples, tiffUnread},
	{"PNM", isPNM, pnmHeader, decodePNM, pnmSamples, pnmUnread},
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
	if dicomFormat.is(head) {
		return dicomFormat, nil
	}
	if err := foreign(head, f.size); err != nil {
		return format{}, err
	}
	for _, known := range formats {
		if known.is(head) {
			return known, nil
		}
	}
	return format{}, errors.New("this is not an image in a format that is read: " + exportIt)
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
	Bands       int         // how many bands or pages there are to choose from, if a choice would read more of them
	Coding      coding.File // zero unless the image needs a window, has chosen bands or pages like rows, or is DICOM
}

// Options say how the content of a file becomes pixels.
type Options struct {
	Background Background // without one, transparent pixels are an error
	Values     job.Values
}

// Decode decodes an image file. If its depth needs an intensity window and o has none, the error is
// a NoWindow.
func Decode(content []byte, o Options) (*Image, error) {
	if !o.Background.valid() {
		return nil, fmt.Errorf("background %q: choose %s or %s", o.Background, White, Black)
	}
	found, h, err := open(fileOf(content))
	if err != nil {
		return nil, err
	}
	p := &Image{Header: h}
	if err := found.fill(p, content, o); err != nil {
		return nil, err
	}
	if found.name == "TIFF" {
		lost, bands, pages := tiffLosses(content, o.Values.Bands)
		p.Lost, p.Bands = p.Lost|lost, bands
		if pages == coding.LikeRows { // the first page alone is as doubtful as any choice
			p.Coding.Pages = pages
		}
	} else {
		p.Lost |= found.unread(content)
	}
	if h.Orientation.swaps() {
		h.Height, h.Width = h.Width, h.Height
	}
	p.Orientation.Apply(p.Pixels, p.Channels, h.Height, h.Width)
	return p, nil
}

// fill gives p the pixels of a file, as they are stored.
func (f format) fill(p *Image, content []byte, o Options) error {
	if m := pngfile.Decode(content); m != nil {
		return p.fillPlanes(m, o)
	}
	if p.Depth != Plain || o.Values.Bands != (job.Bands{}) || f.decode == nil {
		s, err := f.read(content, o.Values.Bands)
		if err != nil {
			return err
		}
		return p.window(s, o)
	}
	m, err := f.decode(content)
	if err != nil {
		return wrong(f.name, err)
	}
	return p.fill(m, o.Background)
}

// ReadSamples returns the numbers in the chosen bands of an image file.
func ReadSamples(content []byte, chosen job.Bands) (*Samples, error) {
	found, _, err := open(fileOf(content))
	if err != nil {
		return nil, err
	}
	s, err := found.read(content, chosen)
	if err != nil {
		return nil, err
	}
	if s.widen(); found.name == "TIFF" {
		s.Masked = tiffMask(content, s.Height, s.Width)
	}
	return s, nil
}

func (f format) read(content []byte, chosen job.Bands) (s *Samples, err error) {
	if f.samples != nil {
		s, err = f.samples(content, chosen)
	} else {
		s, err = decodedSamples(f.decode, content, chosen)
	}
	if err != nil {
		return nil, wrong(f.name, err)
	}
	return s, nil
}

func decodedSamples(decode func([]byte) (image.Image, error), content []byte, chosen job.Bands) (*Samples, error) {
	m, err := decode(content)
	if err != nil {
		return nil, err
	}
	return samplesOf(m, chosen)
}

// unsupported is the error for a valid file of an unsupported kind. It contains
// the remedy.
type unsupported struct{ message string }

func (u unsupported) Error() string { return u.message }

// ErrBands matches the errors for images that another choice of bands makes readable.
var ErrBands = errors.New("other bands must be chosen")

// otherBands is an unsupported that matches ErrBands.
type otherBands struct{ unsupported }

func (otherBands) Is(target error) bool { return target == ErrBands }

// wrong explains why a file in a known format cannot be read.
func wrong(format string, err error) error {
	if b, is := errors.AsType[otherBands](err); is {
		return b
	}
	if u, is := errors.AsType[unsupported](err); is {
		return u
	}
	// image/png returns an early end of the file only as text.
	if errors.Is(err, io.EOF) || strings.Contains(err.Error(), io.ErrUnexpectedEOF.Error()) {
		return fmt.Errorf("this %s file ends too early: copy or download it again", format)
	}
	return fmt.Errorf("this %s file is damaged (%w): copy or download it again", format, err)
}

package decode

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"convoy/internal/data/codec"
	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
	"convoy/internal/data/tree"
	"convoy/internal/job/coding"
	"convoy/job"
)

// MaxImageFile is the maximum size of an image's file in bytes.
const MaxImageFile = 64 << 20

var errTooLarge = fmt.Errorf("more than %d bytes", MaxImageFile)

// Header reads the header of the image file at path.
func Header(path string) (imagefile.Header, error) {
	h, err := headerOf(&tree.Tree{}, path, nil)
	return h.Header, err
}

func headerOf(files fs.FS, name string, x *outside) (h external.Header, err error) {
	err = tree.WithFile(files, name, func(file *io.SectionReader) error {
		h, err = x.header(file, file.Size())
		return err
	})
	return h, err
}

// conversion says what becomes of an image. If side is not 0, it becomes a stored photo for an
// input of the form's size.
type conversion struct {
	dataset.Form
	side    int
	summary func(resize.Planes) []byte // see Options
	cache   *photoCache                // for this conversion; may be nil
	outside *outside                   // nil starts no converter
	// reduced, if not nil, sees each image that has become a stored photo.
	reduced func(m *imagefile.Image, stored []byte)
	// redraws, if not nil, takes the place of resizing, for a model of digits.
	redraws *preprocess.Files

	prepared func(name string) bool // List.Prepared, if the set is exact
	lossless bool                   // the file at hand is prepared
}

// settings describes all that decides the results, apart from the converters.
func (c conversion) settings() string { return fmt.Sprintf("%#v %d %t", c.Form, c.side, c.isExact()) }

// read is what decoding shows of a file.
type read struct {
	shape         dataset.Shape // as its set describes it
	height, width int32         // in the file
	transparent   bool
	by            external.Program
	lost          imagefile.Loss
	spoiled       imagefile.Loss // those of lost that falsify its pixels
	bands         int32          // as in imagefile.Image
	coding        *coding.File   // nil for an ordinary 8-bit image
}

// notable returns nil for the coding of an ordinary 8-bit image.
func notable(c coding.File) *coding.File {
	if c == (coding.File{}) {
		return nil
	}
	return new(c)
}

// load converts an image file.
func (c conversion) load(files fs.FS, name string) (b []byte, r read, err error) {
	if c.isPrepared(name) {
		c.lossless, c.cache = true, nil
	}
	err = tree.WithFile(files, name, func(file *io.SectionReader) error {
		if file.Size() > MaxImageFile {
			return errTooLarge
		}
		b, r, err = c.convert(file, file.Size())
		return err
	})
	return b, r, err
}

// Image decodes an image file of size bytes and converts it to the form. It
// waits while other goroutines use too much memory for decoding.
func Image(f dataset.Form, file io.ReaderAt, size int64) ([]byte, dataset.Shape, error) {
	pixels, r, err := conversion{Form: f}.convert(file, size)
	return pixels, r.shape, err
}

func (c conversion) convert(file io.ReaderAt, size int64) (b []byte, r read, err error) {
	described, err := c.outside.header(file, size)
	if err != nil {
		return nil, r, err
	}
	h := described.Header
	if h.Depth != imagefile.Plain && c.Values.Intensity == (job.Intensity{}) {
		return nil, r, imagefile.NoWindow{Depth: h.Depth}
	}
	decoded := h
	if c.isPlainJPEG(h) && (c.side > 0 || c.isExact()) {
		decoded = photo.OwnJPEG(h)
	}
	reserved, err := photo.Reserve(context.Background(), decoded, size)
	if err != nil {
		return nil, r, err
	}
	defer reserved.Release()
	buffer, cached := new([]byte), c.cache != nil && worthCaching(h)
	if cached { // whose result is never a part of the file
		buffer = fileBuffers.Get().(*[]byte)
		defer fileBuffers.Put(buffer)
	}
	content := resize.Sized(*buffer, int(size))
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), content); err != nil {
		return nil, r, err
	}
	if cached {
		*buffer = content
		return c.cached(content, h)
	}
	return c.prepare(content, h)
}

// prepare converts the content of a file with the header h.
func (c conversion) prepare(content []byte, h imagefile.Header) ([]byte, read, error) {
	if isExternal(h) {
		return c.prepareExternal(content, h)
	}
	return c.decode(content, h)
}

// decode is prepare for a file that needs no converter, or for a converter's result.
func (c conversion) decode(content []byte, h imagefile.Header) (b []byte, r read, err error) {
	if c.side > 0 {
		b, r, err = c.photo(content, h)
	} else {
		b, r, err = c.pixels(content, h)
	}
	if err == nil && c.summary != nil {
		b = c.summary(resize.Planes{Pixels: b, Channels: r.shape.Channels, Height: r.shape.Height, Width: r.shape.Width})
		r.shape = dataset.Shape{Channels: 1, Height: 1, Width: len(b)}
	}
	r.height, r.width = int32(h.Height), int32(h.Width)
	r.spoiled = r.lost & spoiling(h.Format)
	return b, r, err
}

func (c conversion) pixels(content []byte, h imagefile.Header) ([]byte, read, error) {
	p, err := c.image(content, h)
	if err != nil {
		return nil, read{}, err
	}
	pixels, s := p.Pixels, dataset.Shape{Channels: p.Channels, Height: p.Height, Width: p.Width}
	if c.redraws != nil {
		m := c.redraws.Example(s.Planes(pixels))
		pixels, s = m.Pixels, dataset.Shape{Channels: m.Channels, Height: m.Height, Width: m.Width}
	}
	if c.Height != 0 && (c.Height != s.Height || c.Width != s.Width) {
		pixels = resize.Image(pixels, s.Channels, s.Height, s.Width, c.Height, c.Width)
		s.Height, s.Width = c.Height, c.Width
	}
	if c.RGB && s.Channels == 1 {
		pixels, s.Channels = slices.Concat(pixels, pixels, pixels), 3
	}
	return pixels, read{shape: s, transparent: p.Transparent, lost: p.Lost, bands: int32(p.Bands), coding: notable(p.Coding)}, nil
}

// isPlainJPEG reports whether package photo can decode a file, which then has no transparent pixels.
func (c conversion) isPlainJPEG(h imagefile.Header) bool {
	return h.Format == "JPEG" && c.Values.Bands == job.Bands{}
}

func (c conversion) store(m resize.Planes, side int) []byte {
	if c.lossless {
		return codec.Lossless(m)
	}
	return photo.EncodePixels(m, side)
}

// photo returns the stored photo. A grey one stays grey, also in an RGB set.
func (c conversion) photo(content []byte, h imagefile.Header) (stored []byte, r read, err error) {
	side := photo.SideOf(h.Height, h.Width, c.side)
	if c.isPlainJPEG(h) && !c.lossless && !c.dropsColours() { // a faster way
		stored, err = photo.Encode(content, side, c.Background)
		r.lost = imagefile.Unread(content)
	} else {
		var p *imagefile.Image
		if p, err = c.image(content, h); err == nil {
			stored = c.store(resize.Planes{Pixels: p.Pixels, Channels: p.Channels, Height: p.Height, Width: p.Width}, side)
			r.transparent, r.lost, r.bands, r.coding = p.Transparent, p.Lost, int32(p.Bands), notable(p.Coding)
			if c.reduced != nil {
				c.reduced(p, stored)
			}
		}
	}
	if err != nil {
		return nil, r, err
	}
	if len(stored) > dataset.MaxImageBytes {
		return nil, r, fmt.Errorf("reduced for %d×%d it still has %d bytes, and an example has at most %d: choose a smaller size", c.Height, c.Width, len(stored), dataset.MaxImageBytes)
	}
	r.shape = dataset.Shape{Channels: 3, Height: c.Height, Width: c.Width}
	if !c.RGB {
		r.shape.Channels, _, _, err = photo.Shape(stored)
	}
	return stored, r, err
}

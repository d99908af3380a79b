package formats

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"convoy/data/imagefile"
	"convoy/data/internal/resize"
	"convoy/internal/system/host"
)

// maxImageFile is the maximum size of an image's file in bytes.
const maxImageFile = 64 << 20

// decodedPixel is the number of bytes that a pixel needs while a file is
// decoded: the format's planes, the coefficients of a progressive JPEG, and the
// result.
const decodedPixel = 10

// decoding limits the memory, in bytes, of all images that are decoded at the
// same time. A larger image is decoded while no other is.
var decoding = sync.OnceValues(func() (*semaphore.Weighted, int64) {
	bytes := min(1<<30, host.Memory()/4)
	return semaphore.NewWeighted(bytes), bytes
})

// withFile calls use with the content of the file at path.
func withFile(path string, use func(file *io.SectionReader) error) error {
	var b bulk
	defer func() { _ = b.close() }() // nothing was written
	file, err := b.open(path)
	if err != nil {
		return err
	}
	return use(file)
}

// ImageHeader reads the header of the image file at path.
func ImageHeader(path string) (h imagefile.Header, err error) {
	err = withFile(path, func(file *io.SectionReader) error {
		h, err = imagefile.ReadHeader(file, file.Size())
		return err
	})
	return h, err
}

// load decodes the image file at path.
func (f Form) load(path string) (pixels []byte, shape Shape, err error) {
	err = withFile(path, func(file *io.SectionReader) error {
		if file.Size() > maxImageFile {
			return fmt.Errorf("more than %d bytes", maxImageFile)
		}
		pixels, shape, err = f.Decode(file, file.Size())
		return err
	})
	return pixels, shape, err
}

// Decode decodes an image file of size bytes and converts it to the form. It
// waits while other goroutines use too much memory for decoding.
func (f Form) Decode(file io.ReaderAt, size int64) ([]byte, Shape, error) {
	h, err := imagefile.ReadHeader(file, size)
	if err != nil {
		return nil, Shape{}, err
	}
	need := size + int64(h.Height)*int64(h.Width)*decodedPixel
	memory, all := decoding()
	if err = host.Afford(fmt.Sprintf("an image of %d×%d pixels", h.Width, h.Height), need, "make it smaller"); err == nil {
		err = memory.Acquire(context.Background(), min(need, all))
	}
	if err != nil {
		return nil, Shape{}, err
	}
	defer memory.Release(min(need, all))
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(file, 0, size), content); err != nil {
		return nil, Shape{}, err
	}
	p, err := imagefile.Decode(content, f.Background)
	if err != nil {
		return nil, Shape{}, err
	}
	pixels, s := p.Pixels, Shape{p.Channels, p.Height, p.Width}
	if f.Height != 0 && (f.Height != s.Height || f.Width != s.Width) {
		pixels = resize.Image(pixels, s.Channels, s.Height, s.Width, f.Height, f.Width)
		s.Height, s.Width = f.Height, f.Width
	}
	if f.RGB && s.Channels == 1 {
		pixels, s.Channels = slices.Concat(pixels, pixels, pixels), 3
	}
	return pixels, s, nil
}

package data

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"convoy/data/imagefile"
	"convoy/internal/system/host"
)

// kind holds the properties that all images of a set must share.
type kind struct{ height, width, channels int }

func (k kind) String() string {
	mode := "RGB"
	if k.channels == 1 {
		mode = "grey"
	}
	return fmt.Sprintf("%d×%d %s", k.height, k.width, mode)
}

// ImageForm says how to convert an image's pixels. The zero value keeps them as
// they are and rejects transparent pixels.
type ImageForm struct {
	Background    imagefile.Background // colour behind transparent pixels
	RGB           bool                 // convert a grey image to RGB, with three equal channels
	Height, Width int                  // resize to this size with Resize; 0 keeps the size
}

// ImageSize returns the size of the upright image in a file. It reads only the
// file's header. If DecodeImage cannot read the file, the error says what the
// file is.
func ImageSize(path string) (height, width int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	info, err := f.Stat()
	if err != nil {
		return 0, 0, err
	}
	h, err := imagefile.ReadHeader(f, info.Size())
	return h.Height, h.Width, err
}

// DecodeImage reads a picture file in any format that imagefile knows. pixels
// has channels × height × width bytes, channel by channel, upright. A grey
// image has one channel. DecodeImage rejects images that would lose
// information: those with 16 bits a channel or with transparency.
func DecodeImage(file []byte) (pixels []byte, channels, height, width int, err error) {
	return DecodeImageAs(file, ImageForm{})
}

// decoding limits the memory, in bytes, of all images that are decoded at the
// same time. A larger image is decoded while no other is.
var decoding = sync.OnceValues(func() (*semaphore.Weighted, int64) {
	bytes := min(1<<30, host.Memory()/4)
	return semaphore.NewWeighted(bytes), bytes
})

// decodedPixel is the number of bytes that a pixel needs while a file is
// decoded: the format's planes, the coefficients of a progressive JPEG, and the
// result.
const decodedPixel = 10

// reserve waits until there is memory to read and decode a picture file of size
// bytes. Call release afterwards.
func reserve(file io.ReaderAt, size int64) (release func(), err error) {
	h, err := imagefile.ReadHeader(file, size)
	if err != nil {
		return nil, err
	}
	need := size + int64(h.Height)*int64(h.Width)*decodedPixel
	if err := host.Afford(fmt.Sprintf("a picture of %d×%d pixels", h.Width, h.Height), need, "make it smaller"); err != nil {
		return nil, err
	}
	memory, all := decoding()
	need = min(need, all)
	return func() { memory.Release(need) }, memory.Acquire(context.Background(), need)
}

// maxImageFile is the maximum size of an image's file in bytes.
const maxImageFile = 64 << 20

// readImage reads a file and converts the image as o says.
func readImage(path string, o Options) ([]byte, kind, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, kind{}, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	info, err := f.Stat()
	if err != nil {
		return nil, kind{}, err
	}
	if info.Size() > maxImageFile {
		return nil, kind{}, fmt.Errorf("more than %d bytes", maxImageFile)
	}
	release, err := reserve(f, info.Size())
	if err != nil {
		return nil, kind{}, err
	}
	defer release()
	b := make([]byte, info.Size())
	if _, err := io.ReadFull(f, b); err != nil {
		return nil, kind{}, err
	}
	pixels, channels, height, width, err := decodeAs(b, ImageForm{Background: o.Background, RGB: o.RGB, Height: o.Height, Width: o.Width})
	return pixels, kind{height, width, channels}, err
}

// DecodeImageAs reads a picture file like DecodeImage and converts it to a
// form. It waits while other goroutines use too much memory for decoding.
func DecodeImageAs(file []byte, form ImageForm) (pixels []byte, channels, height, width int, err error) {
	release, err := reserve(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, 0, 0, 0, err
	}
	defer release()
	return decodeAs(file, form)
}

func decodeAs(file []byte, form ImageForm) (pixels []byte, channels, height, width int, err error) {
	p, err := imagefile.Decode(file, form.Background)
	if err != nil {
		return nil, 0, 0, 0, err
	}
	pixels, channels, height, width = p.Pixels, p.Channels, p.Height, p.Width
	if form.Height != 0 && (form.Height != height || form.Width != width) {
		pixels = Resize(pixels, channels, height, width, form.Height, form.Width)
		height, width = form.Height, form.Width
	}
	if form.RGB && channels == 1 {
		pixels, channels = slices.Concat(pixels, pixels, pixels), 3
	}
	return pixels, channels, height, width, nil
}

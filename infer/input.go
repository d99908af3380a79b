package infer

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"strings"

	"convoy/internal/data/imagefile"
	"convoy/internal/data/preprocess"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/job"
)

// These are the kinds of errors about an image. Test for them with errors.Is.
var (
	// ErrNotImage is for a file that is damaged, is not PNG, JPEG, GIF, BMP, WebP, TIFF or PNM, or
	// needs Options.Values, also because the model's intensity window makes it blank.
	ErrNotImage = preprocess.ErrNotImage
	// ErrTooLarge is for an image that exceeds Options.MaxPixels or the memory.
	ErrTooLarge = preprocess.ErrTooLarge
)

// A Source is an image to classify. Do not change its bytes or pixels until it has its result.
type Source struct {
	// Name comes back as ImageInfo.Name. File sets it to the path.
	Name string
	// Convert, if not nil, gets the content of the file, and returns the content to decode. So a program can
	// add formats, such as HEIC. It runs on one of the model's threads, and its error is that of the image.
	Convert func(ctx context.Context, file []byte) ([]byte, error)

	path  *string
	file  []byte
	image image.Image
}

// File is the image file at a path. It is read when its turn comes.
func File(path string) Source { return Source{Name: path, path: &path} }

// Bytes is an image file's content.
func Bytes(file []byte) Source { return Source{file: file} }

// Image is a decoded image of any type and bounds. It gets the scores of a PNG file with its pixels
// in 8 bits. For a JPEG file prefer Bytes: image/jpeg ignores the camera's orientation, and rounds
// differently from the import of the training images.
func Image(m image.Image) Source { return Source{image: m} }

// bytes returns about how much memory a source holds.
func (s Source) bytes() int64 {
	var size image.Point
	if s.image != nil {
		_ = failure.CatchPanic(func() { size = s.image.Bounds().Size() }) // preparing it reports the panic
	}
	return int64(len(s.file)) + max(0, 4*int64(size.X)*int64(size.Y))
}

// ImageInfo says how an image was read. Coordinates count from the upper left corner of the upright
// image.
type ImageInfo struct {
	Name          string // copied from Source.Name
	Height, Width int    // of the upright image
	// Seen is the part that the network's input covers. It reaches beyond the image where bars or a
	// border were added.
	Seen    image.Rectangle
	Changes Changes
	// Light is true if the model takes grey images of one size, and this one is lighter at its border
	// than inside. A model of light figures on black then needs Options.Invert.
	Light bool
	// Lost has the parts of the file that the network did not get, such as further pages.
	Lost imagefile.Loss
	// Unlike is not "" if the file's values differ from those of the training files, as with another depth,
	// or if its bands are pages that may not be channels. The answer may then be wrong. The text says why, and
	// what to do.
	Unlike string
}

// Changes are the changes to an image besides resizing it.
type Changes struct {
	Turned     bool            // the image was rotated upright, by the camera's orientation tag
	Background string          // background of transparent pixels, or ""
	Values     job.Values      // the bands that were chosen, and the window if the image needed one
	Figure     image.Rectangle // the part that was cut out and centred; empty if the whole image was used
	Inverted   bool            // a dark figure became light
}

// String lists the changes in one line, "" if there were none.
func (c Changes) String() string {
	var done []string
	if c.Turned {
		done = append(done, "turned upright")
	}
	if bands := c.Values.Bands.String(); bands != "" {
		done = append(done, "bands "+bands)
	}
	if window := c.Values.Intensity.String(); window != "" {
		done = append(done, "intensity "+window)
	}
	if c.Background != "" {
		done = append(done, "put on "+c.Background)
	}
	if !c.Figure.Empty() {
		done = append(done, fmt.Sprintf("figure of %d×%d cut out and centred", c.Figure.Dx(), c.Figure.Dy()))
	}
	if c.Inverted {
		done = append(done, "dark turned to light")
	}
	return strings.Join(done, ", ")
}

// An Input is an image that is prepared for one Model. It is immutable, and needs about a byte for each
// value of the network's input.
type Input struct {
	model  *Model
	name   string
	fitted preprocess.Fitted
}

// Image says how the image was read.
func (in *Input) Image() ImageInfo {
	f := in.fitted
	return ImageInfo{
		Name: in.name, Height: f.Height, Width: f.Width, Seen: f.Seen, Light: f.Light, Lost: f.Lost, Unlike: f.Unlike,
		Changes: Changes{Turned: f.Turned, Background: string(f.Background), Values: f.Values, Figure: f.Figure, Inverted: f.Inverted},
	}
}

// Values returns the network's input, channel by channel and row by row.
func (in *Input) Values() []float32 {
	values := make([]float32, in.model.steps.Len())
	in.model.steps.Floats(new(preprocess.Work), values, in.fitted.Pixels)
	return values
}

// Prepare decodes and resizes an image on one core. A server can prepare each request's image, and
// Score those that wait together.
func (m *Model) Prepare(ctx context.Context, s Source) (*Input, error) {
	in := new(Input)
	if err := m.prepare(ctx, s, in); err != nil {
		return nil, err
	}
	return in, nil
}

// prepare reuses the memory of in.
func (m *Model) prepare(ctx context.Context, s Source, in *Input) (err error) {
	in.model, in.name = m, s.Name
	if s.path != nil { // without a core, because a disk may be slow
		if s.file, err = readImage(*s.path); err != nil {
			return err
		}
	}
	if err := m.cores.takeOne(ctx); err != nil {
		return err
	}
	defer m.cores.give(1)
	if s.Convert != nil && s.image == nil {
		if s.file, err = s.Convert(ctx, s.file); err != nil {
			return err
		}
	}
	w := m.works.take(nil, func() *preprocess.Work { return new(preprocess.Work) })
	if caught := failure.CatchPanic(func() {
		if s.image != nil {
			err = m.steps.Image(ctx, w, &in.fitted, s.image)
		} else {
			err = m.steps.File(ctx, w, &in.fitted, s.file)
		}
	}); caught != nil {
		return failure.Mark(caught, ErrNotImage)
	}
	m.works.keep(w, m.cores.all())
	if err != nil {
		return err
	}
	return in.fitted.Blank()
}

// MaxFileBytes is the largest size of an image's file in bytes.
const MaxFileBytes = 512 << 20

// readImage leaves the path out of its errors, as all errors about an image do.
func readImage(path string) (file []byte, err error) {
	info, err := os.Stat(path)
	if err == nil {
		file, err = readRegular(path, info)
	}
	if about, ok := errors.AsType[*os.PathError](err); ok {
		err = about.Err
	}
	return file, err
}

func readRegular(path string, info os.FileInfo) ([]byte, error) {
	const small = 16 << 20
	switch size := info.Size(); {
	case !info.Mode().IsRegular():
		return nil, failure.Mark(errors.New("it is not a regular file: name an image file"), ErrNotImage)
	case size > MaxFileBytes:
		return nil, failure.Mark(fmt.Errorf("the file has more than %s: name an image file, or make it smaller", host.Bytes(MaxFileBytes)), ErrTooLarge)
	case size > small:
		if err := host.Afford("reading it", size, "make it smaller"); err != nil {
			return nil, failure.Mark(err, ErrTooLarge)
		}
	}
	return bounded.ReadFile(path, MaxFileBytes)
}

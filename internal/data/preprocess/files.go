package preprocess

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"slices"

	"convoy/internal/data/figure"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/internal/system/failure"
	"convoy/job"
)

// These are the kinds of errors about an image.
var (
	ErrNotImage = errors.New("not a readable image")
	ErrTooLarge = errors.New("the image is too large")
	ErrBlank    = errors.New("the intensity window makes the image blank") // such an error is an ErrNotImage too
)

// Options change how images are read.
type Options struct {
	MaxPixels  int                  // 0 is imagefile.MaxPixels
	Background imagefile.Background // behind transparent pixels; the default is the card's
	Values     job.Values           // the default of each part is the card's
	Invert     bool                 // every value v becomes 255 − v
	Whole      bool                 // do not look for a figure
	Draft      bool                 // decode large JPEG files at a fraction of their size
}

// Files prepares users' images as a card says. It is immutable.
type Files struct {
	*Examples
	options Options
	trained coding.Trained
	side    int         // to which the import reduces photos, or 0
	oneSize bool        // the import squashes images to the examples' size
	form    figure.Form // Box is 0 unless the examples are single figures
}

// ForFiles returns the steps of a card.
func ForFiles(in card.Input, o Options) (*Files, error) {
	switch {
	case in.Channels != 1 && in.Channels != 3:
		return nil, fmt.Errorf("the network takes %d channels, but image files have 1 or 3", in.Channels)
	case !slices.Contains([]imagefile.Background{imagefile.None, imagefile.White, imagefile.Black}, o.Background):
		return nil, fmt.Errorf("background %.40q: choose %s or %s", o.Background, imagefile.White, imagefile.Black)
	case o.MaxPixels < 0:
		return nil, fmt.Errorf("a limit of %d pixels: give a positive number, or 0 for the default", o.MaxPixels)
	}
	if err := o.Values.Check(); err != nil {
		return nil, err
	}
	if in.Background != card.BackgroundAuto {
		o.Background = cmp.Or(o.Background, imagefile.Background(in.Background))
	}
	o.Values = o.Values.Or(in.Values)
	o.MaxPixels = min(cmp.Or(o.MaxPixels, imagefile.MaxPixels), imagefile.MaxPixels)
	given, d := in.Job()
	return &Files{
		Examples: ForExamples(given, d, in.Mean, in.Std), options: o, trained: in.Trained(), side: in.Reduce.Side,
		oneSize: in.WidthFirst || in.Stored != [2]int{} || in.Figure.Box > 0,
		form:    figure.Form{Height: d.Height, Width: d.Width, Box: in.Figure.Box},
	}, nil
}

// MaxPixels returns the number of pixels of the largest image.
func (f *Files) MaxPixels() int { return f.options.MaxPixels }

// Fitted is an image that is ready for Floats.
type Fitted struct {
	Pixels        []byte
	Height, Width int                  // of the upright image
	Seen          image.Rectangle      // the part of it that the input covers; it may reach beyond it
	Turned        bool                 // upright, as the camera recorded
	Background    imagefile.Background // that transparent pixels got, if there were any
	Values        job.Values           // those that applied to it
	Figure        image.Rectangle      // the part that was cut out and centred, if any
	Inverted      bool                 // a dark figure became light
	Light         bool                 // the example is grey, and its border is lighter than the rest
	Lost          imagefile.Loss
	Unlike        string // see coding.Trained.Notice and coding.Pages.Warning
	blank         bool   // see Blank
}

// File prepares an image file. It reuses the memory of dst. It waits while other goroutines use too
// much memory for decoding.
func (f *Files) File(ctx context.Context, w *Work, dst *Fitted, file []byte) error {
	h, err := f.header(file)
	if err != nil {
		return err
	}
	return f.prepare(ctx, w, dst, h, file, func(on imagefile.Background) (*imagefile.Image, error) { return imagefile.Decode(file, f.decoding(on)) })
}

// Image is File for an image in memory. The result is that of a PNG file with its pixels.
func (f *Files) Image(ctx context.Context, w *Work, dst *Fitted, m image.Image) error {
	if m == nil || m.Bounds().Empty() {
		return failure.Mark(errors.New("the image has no pixels"), ErrNotImage)
	}
	h := imagefile.Header{Height: m.Bounds().Dy(), Width: m.Bounds().Dx()}
	if err := f.checkSize(h); err != nil {
		return err
	}
	return f.prepare(ctx, w, dst, h, nil, func(on imagefile.Background) (*imagefile.Image, error) { return imagefile.Of(m, f.decoding(on)) })
}

// Decoded is Image for pixels without transparency. The caller already holds them, so it waits for no memory.
func (f *Files) Decoded(w *Work, dst *Fitted, m *imagefile.Image) {
	if err := f.fit(w, dst, m.Header, nil, func(imagefile.Background) (*imagefile.Image, error) { return m, nil }); err != nil {
		panic("prepare: " + err.Error()) // only files can be damaged
	}
}

func (f *Files) decoding(on imagefile.Background) imagefile.Options {
	return imagefile.Options{Background: on, Values: f.options.Values}
}

func (f *Files) header(file []byte) (imagefile.Header, error) {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if large := f.checkSize(h); large != nil {
		return h, large
	} else if err != nil {
		return h, failure.Mark(err, ErrNotImage)
	}
	return h, nil
}

func (f *Files) checkSize(h imagefile.Header) error {
	if min(h.Height, h.Width) < 0 || max(h.Height, h.Width) <= imagefile.MaxSide && h.Height*h.Width <= f.options.MaxPixels {
		return nil
	}
	return failure.Mark(fmt.Errorf("the image has %d×%d pixels, and sides of at most %d with %d pixels in all are read: make it smaller",
		h.Width, h.Height, imagefile.MaxSide, f.options.MaxPixels), ErrTooLarge)
}

// A decoder returns an image on a background.
type decoder func(on imagefile.Background) (*imagefile.Image, error)

func (f *Files) prepare(ctx context.Context, w *Work, dst *Fitted, h imagefile.Header, file []byte, decode decoder) error {
	if f.isOwnJPEG(h) {
		h = photo.OwnJPEG(h)
	}
	reserved, err := photo.Reserve(ctx, h, int64(len(file)))
	if err != nil {
		return cmp.Or(ctx.Err(), failure.Mark(err, ErrTooLarge))
	}
	defer reserved.Release()
	return f.fit(w, dst, h, file, decode)
}

func (f *Files) fit(w *Work, dst *Fitted, h imagefile.Header, file []byte, decode decoder) error {
	height, width := f.FittedSize()
	*dst = Fitted{Pixels: resize.Sized(dst.Pixels, f.channels*height*width), Height: h.Height, Width: h.Width, Turned: h.Orientation > 1}
	example, err := f.example(w, dst, h, file, decode)
	if err != nil {
		return failure.Mark(err, ErrNotImage)
	}
	shown := areaOf(image.Rect(0, 0, h.Width, h.Height))
	if !dst.Figure.Empty() {
		shown = around(dst.Figure, example.Pixels, example.Height, example.Width)
	}
	f.Fit(w, dst.Pixels, example)
	dst.Seen = f.seen(shown, example.Height, example.Width)
	if cap(w.photo.Pixels) > keptBytes {
		*w = Work{}
	}
	return nil
}

// Blank returns an error if the intensity window has left so little of the image that an answer would be arbitrary.
func (f Fitted) Blank() error {
	if !f.blank {
		return nil
	}
	return failure.Mark(failure.Mark(coding.BlankError(f.Values.Intensity, f.Unlike), ErrBlank), ErrNotImage)
}

// keptBytes is the largest photo whose memory a Work keeps for the next one.
const keptBytes = 16 << 20

// isOwnJPEG reports whether package photo decodes a file, which is faster. It then has no transparent pixels.
func (f *Files) isOwnJPEG(h imagefile.Header) bool {
	return h.Format == "JPEG" && !f.oneSize && f.options.Values.Bands == job.Bands{}
}

// example returns what the import makes of an image.
func (f *Files) example(w *Work, dst *Fitted, h imagefile.Header, file []byte, decode decoder) (example resize.Planes, err error) {
	side := photo.SideOf(h.Height, h.Width, f.side)
	own := f.isOwnJPEG(h)
	if own {
		f.notice(dst, imagefile.Unread(file), coding.File{})
	}
	switch {
	case own && f.side > 0:
		err = photo.Reduce(&w.photo, file, h, side)
		example = w.photo
	case own && f.options.Draft:
		err = photo.Draft(&w.photo, file, h, f.draftSide())
		example = w.photo
	case own:
		err = photo.Read(&w.photo, file, 3, imagefile.None)
		example = w.photo
	default:
		if example, err = f.visible(dst, decode); err != nil {
			return example, err
		}
		if f.oneSize {
			return f.squashed(dst, example), nil
		}
		if f.side > 0 {
			example = inChannels(example, min(f.channels, example.Channels))
			err = photo.Decode(&w.photo, photo.EncodePixels(example, side), f.channels)
			example = w.photo
		}
	}
	if err != nil {
		return example, err
	}
	if f.fitter == nil || example.Channels > f.channels { // a fitter widens grey itself
		example = inChannels(example, f.channels)
	}
	f.invert(example.Pixels)
	return example, nil
}

// draftSide returns the shorter side that a photo needs so that Fit does not enlarge it.
func (f *Files) draftSide() int {
	if f.fitter != nil {
		return max(f.fitter.scaledHeight, f.fitter.scaledWidth)
	}
	return max(f.height, f.width)
}

// pale is the darkest value that is almost invisible on white.
const pale = 230

// visible decodes an image. If no background is given, it takes one on which the image is visible.
func (f *Files) visible(dst *Fitted, decode decoder) (resize.Planes, error) {
	on := cmp.Or(f.options.Background, imagefile.White)
	m, err := decode(on)
	if err == nil && m.Transparent && f.options.Background == imagefile.None && !slices.ContainsFunc(m.Pixels, func(v byte) bool { return v < pale }) {
		on = imagefile.Black
		m, err = decode(on)
	}
	if err != nil {
		return resize.Planes{}, err
	}
	f.notice(dst, m.Lost, m.Coding)
	dst.Values.Bands = f.options.Values.Bands
	if m.Depth != imagefile.Plain {
		dst.Values.Intensity = f.options.Values.Intensity
	}
	if m.Transparent {
		dst.Background = on
	}
	return resize.Planes{Pixels: m.Pixels, Channels: m.Channels, Height: m.Height, Width: m.Width}, nil
}

// notice records what an image has lost, and how it differs from the training images.
func (f *Files) notice(dst *Fitted, lost imagefile.Loss, c coding.File) {
	used := f.options.Values.Intensity
	dst.Lost, dst.Unlike = lost&^imagefile.LostInWindow, cmp.Or(f.trained.Notice(coding.Of(1, &c), used), c.Pages.Warning())
	dst.blank = f.trained.IsBlank(c, lost&imagefile.LostInWindow != 0, used)
}

// Example returns the example that an image becomes if all training examples have one size. An evaluation stores it.
func (f *Files) Example(m resize.Planes) resize.Planes { return f.squashed(new(Fitted), m) }

// squashed gives an image the size of the examples, and its figure their form.
func (f *Files) squashed(dst *Fitted, m resize.Planes) resize.Planes {
	example := inChannels(m, min(f.channels, m.Channels))
	same := m.Height == f.height && m.Width == f.width
	if !same {
		example.Pixels = resize.Image(example.Pixels, example.Channels, m.Height, m.Width, f.height, f.width)
		example.Height, example.Width = f.height, f.width
	}
	example = inChannels(example, f.channels)
	f.invert(example.Pixels)
	if f.form.Box > 0 && !f.options.Whole {
		if _, own := f.form.Shows(example.Pixels); own && same {
			return example
		}
		if found, ok := figure.Find(figure.Image(m)); ok {
			dst.Figure, dst.Inverted, example.Pixels = found.At, found.Dark, found.Draw(f.form)
			return example
		}
	}
	dst.Light = f.channels == 1 && lightBorder(example.Pixels, f.height, f.width)
	return example
}

func inChannels(m resize.Planes, channels int) resize.Planes {
	m.Pixels, m.Channels = InChannels(m.Pixels, m.Channels, channels), channels
	return m
}

func (f *Files) invert(pixels []byte) {
	if f.options.Invert {
		for i := range pixels {
			pixels[i] = 255 - pixels[i]
		}
	}
}

// lightBorder reports whether the border of a grey image is lighter than its mean. It does not
// compare with middle grey, because paper in dim light can be darker.
func lightBorder(pixels []byte, height, width int) bool {
	border, n, sum := 0, 0, 0
	for i, v := range pixels {
		sum += int(v)
		if y, x := i/width, i%width; y == 0 || x == 0 || y == height-1 || x == width-1 {
			border += int(v)
			n++
		}
	}
	if difference := border*len(pixels) - sum*n; difference != 0 {
		return difference > 0
	}
	return border > 128*n
}

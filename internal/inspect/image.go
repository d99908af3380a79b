package inspect

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"image"
	"os"
	"slices"
	"strings"

	"convoy/data"
	"convoy/data/figure"
	"convoy/data/imagefile"
	"convoy/internal/system/host"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Image is a user's image, converted to a network's input.
type Image struct {
	Path          string
	Height, Width int       // of the upright image
	Input         []float32 // [C][H][W]
	// Light is true if the network takes grey images and the border is lighter than the rest.
	// Digits in MNIST are light on a dark background.
	Light bool
	Changes
}

// Changes are the changes to an image besides resizing it.
type Changes struct {
	Turned     bool            // upright, as the camera recorded
	Background string          // background of transparent pixels, or ""
	Figure     image.Rectangle // the part that was cut out and centred; empty if the whole image was used
	Inverted   bool            // a dark figure became light
}

// String lists the changes in one line, "" if there were none.
func (c Changes) String() string {
	var done []string
	if c.Turned {
		done = append(done, "turned upright")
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

// ImageOptions are settings for reading an image.
type ImageOptions struct {
	Invert bool // every value v becomes 255 − v
	Whole  bool // use the whole image: do not look for a figure
	// Background is the colour behind transparent pixels. The default is that of the network's
	// photos, if it is known.
	Background imagefile.Background
}

func (o ImageOptions) invert(pixels []byte) {
	if o.Invert {
		for i := range pixels {
			pixels[i] = 255 - pixels[i]
		}
	}
}

// Image reads an image file for the network and turns it upright. Transparent pixels get
// a white background by default, or a black one if the image would be invisible on white. Then
//
//   - for a network with one channel, colours become Y' of ITU-R BT.601 in integers,
//     (19595 R + 38470 G + 7471 B + 2¹⁵) ÷ 2¹⁶ rounded down, as in Pillow; for one with three
//     channels, grey is repeated three times;
//   - data.Resize resizes the image to the size of the examples, unless those are photos of their
//     own sizes;
//   - if the examples are single figures like MNIST's, the image's figure is cut out and
//     drawn in their form instead (see package figure), unless it already has that form;
//   - finally it is prepared like the examples of an evaluation.
func (t *Trained) Image(path string, o ImageOptions) (_ *Image, err error) {
	defer func() {
		if err != nil {
			err = errors.New(printable.Text(fmt.Sprintf("image %s: %v", path, err)))
		}
	}()
	d := t.Recipe.Data
	if d.Channels != 1 && d.Channels != 3 {
		return nil, fmt.Errorf("the network takes %d channels, but image files have 1 or 3", d.Channels)
	}
	file, err := t.readImage(path)
	if err != nil {
		return nil, err
	}
	p, convert := &Image{Path: path}, t.example
	if d.Photos != (job.Reduction{}) {
		convert = t.photo
	}
	example, err := convert(p, file, o)
	if err != nil {
		return nil, err
	}
	inputs, err := t.preparation()
	if err != nil {
		return nil, err
	}
	p.Input = make([]float32, inputs.Len())
	inputs.Photo(example, p.Input)
	return p, nil
}

// pale is the darkest value that is almost invisible on white.
const pale = 230

// decode reads an image, and describes it in p. Without a background it takes one on which the
// image is visible.
func (p *Image) decode(file []byte, given imagefile.Background) (*imagefile.Image, error) {
	on := cmp.Or(given, imagefile.White)
	read, err := imagefile.Decode(file, on)
	if err == nil && read.Transparent && given == imagefile.None && slices.Min(read.Pixels) >= pale {
		on = imagefile.Black
		read, err = imagefile.Decode(file, on)
	}
	if err != nil {
		return nil, err
	}
	if p.describe(read.Header); read.Transparent {
		p.Background = string(on)
	}
	return read, nil
}

func (p *Image) describe(h imagefile.Header) {
	p.Height, p.Width, p.Turned = h.Height, h.Width, h.Orientation > 1
}

// photo reads an image at its own size, as the exported metadata describes it.
func (t *Trained) photo(p *Image, file []byte, o ImageOptions) (data.Photo, error) {
	d := t.Recipe.Data
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if p.describe(h); err == nil && h.Format != "JPEG" { // which has no transparent pixels
		_, err = p.decode(file, cmp.Or(o.Background, imagefile.Background(d.Photos.Background)))
	}
	if err != nil {
		return data.Photo{}, err
	}
	photo, err := data.DecodePhoto(file, imagefile.Background(p.Background))
	photo.Pixels = inChannels(photo.Pixels, 3, d.Channels)
	o.invert(photo.Pixels)
	return photo, err
}

// example reads an image in the shape of the examples.
func (t *Trained) example(p *Image, file []byte, o ImageOptions) (data.Photo, error) {
	read, err := p.decode(file, o.Background)
	if err != nil {
		return data.Photo{}, err
	}
	return data.Photo{Pixels: t.shaped(p, read, o), Height: t.Recipe.Data.Height, Width: t.Recipe.Data.Width}, nil
}

// shaped converts an image to the shape of the examples, and its figure to their form.
func (t *Trained) shaped(p *Image, read *imagefile.Image, o ImageOptions) []byte {
	d := t.Recipe.Data
	pixels := inChannels(read.Pixels, read.Channels, d.Channels)
	same := read.Height == d.Height && read.Width == d.Width
	if !same {
		pixels = data.Resize(pixels, d.Channels, read.Height, read.Width, d.Height, d.Width)
	}
	o.invert(pixels)
	if form, ok := t.figures(); ok && !o.Whole {
		if _, own := form.Shows(pixels); own && same {
			return pixels
		}
		all := figure.Image{Pixels: read.Pixels, Channels: read.Channels, Height: read.Height, Width: read.Width}
		if f, found := figure.Find(all); found {
			p.Figure, p.Inverted = f.At, f.Dark
			return f.Draw(form)
		}
	}
	p.Light = d.Channels == 1 && lightBorder(pixels, d.Height, d.Width)
	return pixels
}

// maxFile is the largest size of an image's file in bytes.
const maxFile = 512 << 20

// readImage reads a file, up to maxFile, if there is memory to decode it.
func (t *Trained) readImage(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the path
	}
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return nil, fmt.Errorf("it is not a regular file of at most %s: name an image file", host.Bytes(maxFile))
	}
	const perPixel = 12 // bytes, for decoding and for finding the figure
	if height, width, err := data.ImageSize(path); err != nil {
		return nil, err
	} else if err := t.Afford("decoding it", info.Size()+perPixel*int64(height*width), "make it smaller"); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// inChannels converts RGB to grey or grey to RGB if necessary.
func inChannels(pixels []byte, channels, wanted int) []byte {
	if channels == wanted {
		return pixels
	}
	if wanted == 3 {
		return slices.Concat(pixels, pixels, pixels)
	}
	n := len(pixels) / 3
	grey := make([]byte, n)
	for i := range grey {
		r, g, b := uint32(pixels[i]), uint32(pixels[n+i]), uint32(pixels[2*n+i])
		grey[i] = byte((19595*r + 38470*g + 7471*b + 1<<15) >> 16)
	}
	return grey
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

// TrainedOnDark reports whether the network was trained on mostly dark grey images like
// MNIST's. It returns false if that is not known.
func (t *Trained) TrainedOnDark() bool {
	if t.manifest == nil || t.Recipe.Data.Channels != 1 {
		return false
	}
	mean, _ := t.manifest.Moments()
	return mean[0] < 0.5
}

// figures returns the form of the examples that the network was trained on, if they are single
// figures like MNIST's: grey, light on black, centred, and with black all around. ok is false
// for other data sets, and if no examples are available.
func (t *Trained) figures() (form figure.Form, ok bool) {
	if t.Recipe.Data.Photos != (job.Reduction{}) {
		return figure.Form{}, false
	}
	if t.card != nil {
		form = figure.Form{Height: t.Recipe.Data.Height, Width: t.Recipe.Data.Width, Box: t.card.Input.Figure.Box}
		return form, form.Box > 0
	}
	if t.form == nil {
		t.form = &figure.Form{Height: t.Recipe.Data.Height, Width: t.Recipe.Data.Width}
		if t.examples == nil {
			return *t.form, false
		}
		if mean, _ := t.manifest.Moments(); figure.Possible(t.form.Height, t.form.Width, mean) {
			if side := figure.BoxOf(t.form.Height, t.form.Width, t.examples.Test); t.examples.Err() == nil {
				t.form.Box = side
			}
		}
	}
	return *t.form, t.form.Box > 0
}

// FigureTrouble returns why images cannot be given the form of the examples, although those may be
// single figures. Then Image uses whole images.
func (t *Trained) FigureTrouble() error {
	if t.card == nil && t.Recipe.Data.Channels == 1 && t.manifest == nil && t.Recipe.Data.Photos == (job.Reduction{}) {
		return fmt.Errorf("the data set %s that the network was trained on is not near %s", t.Recipe.Data.Name, t.File)
	}
	if _, ok := t.figures(); !ok && t.examples != nil && t.examples.Err() != nil {
		return fmt.Errorf("data set %s cannot be read (%w)", t.Recipe.Data.Name, t.examples.Err())
	}
	return nil
}

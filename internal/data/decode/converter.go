package decode

import (
	"context"
	"image"
	"io"

	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
)

// A Converter stores further images in the form of an existing set. It is safe for concurrent use.
type Converter struct {
	to       conversion
	channels int
}

// NewConverter returns one for about n images, and a set of this shape with 1 or 3 channels. Of o it uses
// the background, the values, the side of photos and their cache.
func NewConverter(ctx context.Context, s dataset.Shape, o dataset.Options, n int) Converter {
	to := conversion{Form: dataset.Form{Background: o.Background, Values: o.Values, Height: s.Height, Width: s.Width}, side: o.Side, outside: newOutside(ctx, o, n)}
	to.useCache(o.PhotoCache, n)
	return Converter{to, s.Channels}
}

// File converts an image file. squashed reports that it has lost its proportions, and by is the
// program that has read it, if it needs one.
func (c Converter) File(file *io.SectionReader) (stored []byte, squashed bool, by external.Program, err error) {
	if file.Size() > MaxImageFile {
		return nil, false, 0, errTooLarge
	}
	stored, r, err := c.to.convert(file, file.Size())
	switch {
	case err != nil:
		return nil, false, 0, err
	case c.to.side == 0:
		return preprocess.InChannels(stored, r.shape.Channels, c.channels), c.squashes(int(r.height), int(r.width)), r.by, nil
	case r.shape.Channels <= c.channels:
		return stored, false, r.by, nil
	}
	var m resize.Planes
	if err := photo.Decode(&m, stored, r.shape.Channels); err != nil {
		return nil, false, 0, err
	}
	return c.store(m), false, r.by, nil
}

// Image is File for an image in memory.
func (c Converter) Image(m image.Image) (stored []byte, squashed bool, err error) {
	p, err := imagefile.Of(m, c.to.Decoding())
	if err != nil {
		return nil, false, err
	}
	return c.store(resize.Planes{Pixels: p.Pixels, Channels: p.Channels, Height: p.Height, Width: p.Width}), c.squashes(p.Height, p.Width), nil
}

func (c Converter) squashes(height, width int) bool {
	return c.to.side == 0 && Distorts(height, width, c.to.Height, c.to.Width)
}

func (c Converter) store(m resize.Planes) []byte {
	if c.to.side > 0 {
		channels := min(m.Channels, c.channels) // a grey photo stays grey
		m.Pixels, m.Channels = preprocess.InChannels(m.Pixels, m.Channels, channels), channels
		return photo.EncodePixels(m, photo.SideOf(m.Height, m.Width, c.to.side))
	}
	if m.Height != c.to.Height || m.Width != c.to.Width {
		m.Pixels = resize.Image(m.Pixels, m.Channels, m.Height, m.Width, c.to.Height, c.to.Width)
	}
	return preprocess.InChannels(m.Pixels, m.Channels, c.channels)
}

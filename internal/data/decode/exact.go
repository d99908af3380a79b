package decode

import (
	"cmp"
	"fmt"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
)

// An exact set has images that another program has already prepared, so no step may change their pixels.
// They are stored raw if all have one size, and otherwise as photos in the lossless form. The set may also
// have ordinary photos, which are reduced.

// isExact reports whether the list becomes an exact set. An import that is told to squash its images does so.
func (s *List) isExact(o dataset.Options) bool {
	squashes := o.Height != 0 && !o.KeepAspect
	return s.Prepared != nil && !squashes && o.Summary == nil
}

// chooseExact is chooseSize for an exact set, whose images have the sizes that were found.
func (s *List) chooseExact(to conversion, found []sized, o dataset.Options) (conversion, error) {
	to.prepared = s.Prepared
	channels := 1
	if to.RGB {
		channels = 3
	}
	tooLarge := func(f *File) bool {
		return channels*f.shape.Height*f.shape.Width > dataset.MaxImageBytes && s.Prepared(f.Path)
	}
	if n, first := s.Count(tooLarge); n > 0 {
		return to, fmt.Errorf("%s has more than the %d bytes of pixels that an example can have: resize the images first", first, dataset.MaxImageBytes)
	}
	photos, _ := s.Count(func(f *File) bool { return !s.Prepared(f.Path) })
	if photos == 0 && len(found) == 1 {
		shape := found[0].first.shape
		shape.Channels = channels
		to.Height, to.Width = 0, 0
		return to, o.Fits(s.set(shape), len(s.Files))
	}
	to.Height, to.Width = cmp.Or(o.Height, o.FitHeight), cmp.Or(o.Width, o.FitWidth)
	to.side = o.Side
	if to.Height == 0 {
		return to, fmt.Errorf("the images in %s %w, or are photos to reduce (%s): give the network's input size with --resize", s.Root, ErrSizes, listSizes(found))
	}
	return to, nil
}

// checkDrawsAreReadable returns an error if a list with stored draws has a broken training image. Leaving that
// out would give the other examples the wrong draws.
func (s *List) checkDrawsAreReadable() error {
	if s.InSplit(dataset.Draws) == 0 {
		return nil
	}
	for _, f := range s.Files {
		if f.err != nil && (f.Split == dataset.Train || f.Split == dataset.Draws) {
			return fmt.Errorf("%s in %s cannot be read (%w), and stored draws cannot be skipped: delete the file, and give the data in Python again", f.Path, s.Root, f.err)
		}
	}
	return nil
}

func (c conversion) isExact() bool { return c.prepared != nil }

// isPrepared reports whether a file's pixels are stored as they are.
func (c conversion) isPrepared(name string) bool { return c.isExact() && c.prepared(name) }

// dropsColours reports whether all images become grey.
func (c conversion) dropsColours() bool { return c.isExact() && !c.RGB }

// image decodes a file. An exact set gets Pillow's pixels, also of JPEG files and in grey.
func (c conversion) image(content []byte, h imagefile.Header) (m *imagefile.Image, err error) {
	if c.isExact() && c.isPlainJPEG(h) {
		var p resize.Planes
		err = photo.Read(&p, content, 3, imagefile.None)
		m = &imagefile.Image{Header: h, Channels: p.Channels, Pixels: p.Pixels, Lost: imagefile.Unread(content)}
	} else {
		m, err = imagefile.Decode(content, c.Decoding())
	}
	if err == nil && c.dropsColours() {
		m.Pixels, m.Channels = preprocess.InChannels(m.Pixels, m.Channels, 1), 1
	}
	return m, err
}

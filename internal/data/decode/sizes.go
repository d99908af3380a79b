package decode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// sized is the images of one size.
type sized struct {
	count int
	first File
}

func (s sized) size() string { return fmt.Sprintf("%d×%d", s.first.shape.Height, s.first.shape.Width) }

// sizes reads the headers of all files and returns the images' sizes, the most
// frequent first. It ignores files whose header shows that they will not be read:
// decoding them reports the error.
func (s *List) sizes(ctx context.Context, o dataset.Options) (found []sized, err error) {
	err = s.eachFile(ctx, tree.HeadBytes, o.Begin(dataset.StageSizes, len(s.Files)), func(f *File) error {
		if h, err := headerOf(s.From, f.Path, s.outside); err == nil && (!h.ManyBands || o.Values.Bands != job.Bands{}) {
			f.shape = dataset.Shape{Channels: 3, Height: h.Height, Width: h.Width} // a header does not tell whether an image is grey
			f.jpeg, f.deep = h.Format == "JPEG", h.Depth != imagefile.Plain
		}
		return nil
	})
	plain, _ := s.Count(func(f *File) bool { return f.shape.Height > 0 && !f.deep })
	at := map[dataset.Shape]int{}
	for _, f := range s.Files {
		if f.shape.Height == 0 || f.deep && skipsDeep(o, plain) {
			continue
		}
		if _, known := at[f.shape]; !known {
			at[f.shape] = len(found)
			found = append(found, sized{first: f})
		}
		found[at[f.shape]].count++
	}
	slices.SortStableFunc(found, func(a, b sized) int { return cmp.Compare(b.count, a.count) })
	return found, err
}

// chooseSize determines how images are converted. It also checks everything about the set that
// the headers tell.
func (s *List) chooseSize(ctx context.Context, o dataset.Options) (to conversion, err error) {
	to.Form, to.summary, to.outside = o.Form, o.Summary, s.outside
	if o.Summary != nil {
		return to, nil
	}
	if redrawsDigits(o) {
		return s.redrawing(to, o)
	}
	if o.Height != 0 && !o.KeepAspect {
		return to, o.Fits(s.set(dataset.Shape{Channels: 1, Height: o.Height, Width: o.Width}), len(s.Files))
	}
	found, err := s.sizes(ctx, o)
	if err != nil || len(found) == 0 { // every file is broken
		return to, err
	}
	if s.isExact(o) {
		return s.chooseExact(to, found, o)
	}
	shape, one := found[0].first.shape, len(found) == 1
	jpegs, _ := s.Count(func(f *File) bool { return f.jpeg })
	needsPillowsPixels := jpegs > 0 && o.KeepAspect && o.FitFor.Fit != "" // which only photos have
	reduces := func() bool { return needsPillowsPixels || o.Reduces(shape, len(s.Files)) }
	to.Height, to.Width = cmp.Or(o.Height, o.FitHeight), cmp.Or(o.Width, o.FitWidth)
	if one && (shape.Bytes() > dataset.MaxImageBytes || reduces()) { // it may be small enough if it is grey
		shape = s.shapeOf(found[0].first, o)
	}
	switch fits := shape.Bytes() <= dataset.MaxImageBytes; {
	case one && fits && !reduces():
		to.Height, to.Width = 0, 0
		return to, o.Fits(s.set(shape), len(s.Files))
	case one && fits && to.Height == 0:
		to.Height, to.Width, to.side = shape.Height, shape.Width, min(shape.Height, shape.Width)
		return to, nil
	case to.Height != 0 && (o.KeepAspect || one && fits):
		to.side = o.Side
		return to, nil
	case to.Height != 0:
		return to, o.Fits(s.set(dataset.Shape{Channels: 1, Height: to.Height, Width: to.Width}), len(s.Files))
	case one:
		return to, fmt.Errorf("the images in %s have %s pixels, and an example has at most %d bytes: %s, or make them smaller with --resize, such as --resize 64", s.Root, found[0].size(), dataset.MaxImageBytes, autoRemedy(s.Root))
	}
	return to, fmt.Errorf("the %d images in %s %w, height×width: %s: %s, or bring them to one with --resize, such as --resize 64", len(s.Files), s.Root, ErrSizes, listSizes(found), autoRemedy(s.Root))
}

// shapeOf finds the number of channels, which the headers of most formats do not tell.
func (s *List) shapeOf(f File, o dataset.Options) dataset.Shape {
	if h, err := headerOf(s.From, f.Path, s.outside); err == nil && isExternal(h.Header) {
		if bands := len(o.Values.Bands.List()); !o.RGB && (bands == 1 || bands == 0 && h.Grey) {
			f.shape.Channels = 1
		}
		return f.shape
	}
	form := dataset.Form{Background: o.Background, RGB: o.RGB, Values: o.Values.Or(anyWindow)}
	if _, read, err := (conversion{Form: form}).load(s.From, f.Path); err == nil {
		return read.shape
	}
	return f.shape
}

// ErrSizes is part of the error for images of different sizes, if no size was given.
var ErrSizes = errors.New("are of different sizes")

// autoRemedy is the first remedy for a folder of photos without a size.
func autoRemedy(root string) string {
	return fmt.Sprintf("let Convoy choose the network and its input size with `%s`", platform.Coordinator("train", platform.Operand(root)))
}

// Distorts reports whether resizing an image changes its proportions visibly: by more than 5 %.
func Distorts(height, width, toHeight, toWidth int) bool {
	a, b := int64(height)*int64(toWidth), int64(width)*int64(toHeight)
	return 20*max(a, b) > 21*min(a, b)
}

// KeepShape is the remedy if a job squashes images.
const KeepShape = "--fit crop or --fit pad keeps their proportions"

// noteSquashed says how many images have lost their proportions.
func (s *List) noteSquashed(to conversion, o dataset.Options) {
	n, _ := s.Count(func(f *File) bool { return Distorts(int(f.height), int(f.width), to.Height, to.Width) })
	if n == 0 || to.side > 0 {
		return
	}
	remedy := KeepShape
	if o.Height != 0 {
		remedy = "--keep-aspect keeps their proportions"
	}
	s.Notes.Add(notice.Notef("squashed", "%d of %d images are squashed to %d×%d", n, len(s.Files), to.Height, to.Width).Advise("%s", remedy))
}

func listSizes(found []sized) string {
	const few = 4
	var list []string
	for _, f := range found[:min(few, len(found))] {
		list = append(list, fmt.Sprintf("%d %s %s (%s)", f.count, dataset.Plural(f.count, "is", "are"), f.size(), f.first.Path))
	}
	if n := len(found) - few; n > 0 {
		list = append(list, text.NumberOf(n, "more size"))
	}
	return strings.Join(list, ", ")
}

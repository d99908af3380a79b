package decode

import (
	"context"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/amend"
	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
)

// uncorrected has the label of a file before the corrections, and its place in the list.
type uncorrected struct {
	label, place int32
	excluded     bool
}

// Correct applies corrections, which know each of the Files by one of names. Call it before Read: then an
// excluded file may be broken, and has no say in the images' size. The result lacks its Labels.
func (s *List) Correct(ctx context.Context, names []string, o amend.Options) (amend.Result, error) {
	r, err := amend.Apply(ctx, amend.Labels{Classes: s.Classes, Targets: s.Targets, Files: names, Of: lists.Map(s.Files, func(f File) int { return f.Label })}, o)
	s.Notes.Add(r.Notes...)
	if err == nil && r.Corrected != "" {
		for i, label := range r.Of {
			f := &s.Files[i]
			f.before, f.Label = uncorrected{int32(f.Label), int32(i), label == amend.Excluded}, label
		}
		if corrections.IsAfterSplit(r.Corrected) && !o.Whole {
			excluded := lists.Where(s.Files, func(f File) bool { return f.before.excluded && f.Split == dataset.Train })
			s.uncorrected = &List{Classes: s.Classes, Targets: s.Targets, Files: excluded}
		}
		s.Files = slices.DeleteFunc(s.Files, func(f File) bool { return f.before.excluded })
		s.Classes, s.Targets = r.Classes, r.Targets
	}
	r.Labels = amend.Labels{}
	return r, err
}

// withoutCorrections returns dataset.Set.Uncorrected for a list that has been decoded. It decodes the excluded images
// too, because their duplicates stay on their side. It leaves out the broken ones, as --skip-broken would have.
func (s *List) withoutCorrections(ctx context.Context, shape dataset.Shape, to conversion, o tree.Request, keep func([]byte) decoded) (*dataset.Set, error) {
	if s.uncorrected == nil || o.Summary != nil {
		return nil, nil
	}
	u := *s.uncorrected
	u.From, u.Root, u.Prepared, u.outside = s.From, s.Root, s.Prepared, s.outside
	if len(u.Files) > 0 {
		if err := u.decodeAll(ctx, to, o.Options, keep); err != nil {
			return nil, err
		}
	}
	u.Files = slices.Concat(s.Files, lists.Where(u.Files, func(f File) bool { return f.err == nil }))
	for i := range u.Files {
		u.Files[i].Label = int(u.Files[i].before.label)
	}
	slices.SortFunc(u.Files, func(a, b File) int { return int(a.before.place - b.before.place) })
	u.sort(o.Options)
	set := u.set(shape)
	err := u.addExamples(&set, to, o, keep)
	replaceMisfits(&set.Train, u.filesOf(dataset.Train), shape, to.side)
	return &set, err
}

// replaceMisfits puts noise in the place of the excluded images that have another shape than their set. Like them,
// it is no duplicate of the other images.
func replaceMisfits(e *dataset.Examples, files []File, shape dataset.Shape, side int) {
	noise := func(i int) []byte {
		s := shape
		if side > 0 {
			s = dataset.Shape{Channels: 1, Height: 32, Width: 32}
		}
		pixels := make([]byte, s.Bytes())
		for at := range pixels {
			pixels[at] = byte(xxh3.HashStringSeed(files[i].Path, uint64(at)))
		}
		if side > 0 {
			return photo.EncodePixels(s.Planes(pixels), photo.SideOf(s.Height, s.Width, side))
		}
		return pixels
	}
	for i := range e.Sizes {
		if files[i].shape != shape {
			e.Sizes[i] = int32(len(noise(i)))
		}
	}
	image, fitted := e.Image, e.Fitted
	e.Image = func(i int, pixels []byte) error {
		if files[i].shape == shape {
			return image(i, pixels)
		}
		copy(pixels, noise(i))
		return nil
	}
	e.Fitted = func(i int) ([]byte, error) {
		if files[i].before.excluded { // it is never evaluated
			return nil, nil
		}
		return fitted(i)
	}
}

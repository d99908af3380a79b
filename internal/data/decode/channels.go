package decode

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/job"
)

// Without chosen bands, a file gives its first page, in grey or RGB. This file chooses the bands of a set whose files
// declare two or three channels, and asks for them if other sets would lose channels or pages.

// choosesPixels reports whether Convoy decides how the files become pixels. A network or a script has decided
// that for the other sets.
func (s *List) choosesPixels(o dataset.Options) bool {
	return o.Doubts() && !o.Evaluates() && s.Prepared == nil
}

// chooseBands returns the bands of o, or else all channels if every readable file declares the same two or three.
func (s *List) chooseBands(ctx context.Context, o dataset.Options) (job.Bands, error) {
	if o.Values.Bands != (job.Bands{}) || !s.choosesPixels(o) {
		return o.Values.Bands, nil
	}
	const damaged, mostTries = -1, 8
	channelsOf := func(f *File) int {
		n := damaged // decoding reports it
		_ = tree.WithFile(s.From, f.Path, func(file *io.SectionReader) error {
			h, err := s.outside.header(file, file.Size())
			if err == nil {
				n = 0
			}
			if err == nil && h.Format == "TIFF" {
				n = imagefile.DeclaredChannels(file, file.Size())
			}
			return err
		})
		return n
	}
	channels := damaged
	for i := 0; i < min(len(s.Files), mostTries) && channels == damaged; i++ {
		channels = channelsOf(&s.Files[i])
	}
	if channels < 2 || channels > len(job.Bands{}) {
		return job.Bands{}, nil
	}
	var differ atomic.Bool
	err := s.eachFile(ctx, MaxImageFile, o.Begin(dataset.StageSizes, len(s.Files)), func(f *File) error {
		if n := channelsOf(f); n != channels && n != damaged {
			differ.Store(true)
		}
		return nil
	})
	if err != nil || differ.Load() {
		return job.Bands{}, err
	}
	bands := dataset.FirstBands(channels)
	s.Notes.Add(notice.Notef("declared_channels", "the files declare %d channels, and all are read", channels).Advise("--bands chooses among them"))
	return bands, nil
}

// whichBands returns a question if a good part of the files have channels or pages that are not read, and else nil.
func (s *List) whichBands(losses []dataset.Loss, o dataset.Options) error {
	const shareOfOne = 5
	at := slices.IndexFunc(losses, func(l dataset.Loss) bool {
		return (l.Kind == imagefile.LostBands || l.Bands > 1) && shareOfOne*len(l.Files) >= len(s.Files)
	})
	if at < 0 || o.Values.Bands != (job.Bands{}) || !s.choosesPixels(o) || !o.Asks() {
		return nil
	}
	l, part := losses[at], "channel"
	if l.Kind == imagefile.LostPages {
		part = "page"
	}
	d := &reading.Ambiguity{Question: fmt.Sprintf("%d of %d images in %s, such as %s, have several %ss, of which one to three can be read", len(l.Files), len(s.Files), s.Root, l.Files[0], part)}
	add := func(meaning string, b job.Bands) {
		d.Choices = append(d.Choices, reading.Choice{Meaning: meaning, Add: reading.Reading{Layout: job.Layout{Bands: b.String()}}})
	}
	offers := l.Offers()
	if grey, _ := s.Count(func(f *File) bool { return f.shape.Channels == 1 }); offers == nil && grey == 0 {
		offers = []job.Bands{dataset.FirstBands(3)}
	}
	for _, b := range offers {
		add(fmt.Sprintf("the %ss %v matter", part, b), b)
	}
	add(fmt.Sprintf("only the first %s matters", part), dataset.FirstBands(1))
	return d
}

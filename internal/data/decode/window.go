package decode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/tree"
	"convoy/internal/data/window"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// anyWindow reads files of every depth, where their pixels do not matter.
var anyWindow = job.Values{Intensity: job.Intensity{Full: true}}

// depth returns that of a file which still waits for a window, and Plain for all others.
func (f *File) depth() imagefile.Depth {
	waiting, _ := errors.AsType[imagefile.NoWindow](f.err)
	return waiting.Depth
}

// skipsDeep reports whether the files that need a window count as broken, beside this many that need none.
func skipsDeep(o dataset.Options, plain int) bool {
	return plain > 0 && o.SkipBroken && o.Values.Intensity == job.Intensity{}
}

// decodeDeep chooses a window for the files that could not be decoded without one, and decodes them. It
// returns the values that the set is read with.
func (s *List) decodeDeep(ctx context.Context, to conversion, o dataset.Options, keep func([]byte) decoded) (job.Values, error) {
	deep := &List{From: s.From, Root: s.Root, outside: s.outside, Files: lists.Where(s.Files, func(f File) bool { return f.depth() != imagefile.Plain })}
	plain, _ := s.Count(func(f *File) bool { return f.err == nil })
	if len(deep.Files) == 0 || skipsDeep(o, plain) || o.Whole && o.Summary == nil {
		return to.Values, nil
	}
	chosen, err := deep.chooseWindow(ctx, o)
	if err != nil {
		return to.Values, err
	}
	if depths := s.depths(); len(depths) > 1 {
		return to.Values, s.mixedDepths(depths, chosen.Intensity, plain > 0)
	}
	depth := deep.Files[0].depth()
	to.Values.Intensity = chosen.Intensity
	if err := deep.decodeAll(ctx, to, o, keep); err != nil {
		return to.Values, err
	}
	for i := range s.Files {
		if s.Files[i].depth() != imagefile.Plain {
			s.Files[i], deep.Files = deep.Files[0], deep.Files[1:]
		}
	}
	s.explainWindow(chosen, depth)
	return to.Values, nil
}

// depths describes the readable files of each depth.
func (s *List) depths() (found []string) {
	seen := map[imagefile.Depth]bool{}
	for i := range s.Files {
		if f, depth := &s.Files[i], s.Files[i].depth(); !seen[depth] && (f.err == nil || depth != imagefile.Plain) {
			seen[depth] = true
			n, _ := s.Count(func(other *File) bool { return other.depth() == depth && (other.err == nil) == (f.err == nil) })
			found = append(found, fmt.Sprintf("%d %v (%s)", n, depth, f.Path))
		}
	}
	return found
}

func (s *List) mixedDepths(depths []string, w job.Intensity, plain bool) error {
	shared := "equal values mean the same in all images"
	if plain {
		shared = "the 8-bit images stay as they are, and one window suits the others"
	}
	return &reading.Ambiguity{
		Question: fmt.Sprintf("the images in %s differ in depth: %s", s.Root, strings.Join(depths, ", ")),
		Choices: []reading.Choice{
			choosing(shared, w),
			choosing("each image uses the whole range of its depth, as photos do", anyWindow.Intensity),
		},
	}
}

// A window is chosen from about this many images.
const mostImages = 512

// sample returns evenly spaced training images, and the first one of each label while there is room.
func (s *List) sample() *List {
	files := s.filesOf(dataset.Train)
	if len(files) == 0 {
		files = s.Files
	}
	some, step, firsts := &List{From: s.From, Root: s.Root}, (len(files)+mostImages-1)/mostImages, 0
	for i, f := range files {
		if i%step == 0 {
			some.Files = append(some.Files, f)
		} else if !slices.Equal(s.Targets.ClassesOf(f.Label), s.Targets.ClassesOf(files[i-1].Label)) && firsts < mostImages {
			some.Files, firsts = append(some.Files, f), firsts+1
		}
	}
	return some
}

// chooseWindow ignores broken files, which decoding reports.
func (s *List) chooseWindow(ctx context.Context, o dataset.Options) (window.Choice, error) {
	var lock sync.Mutex
	var images []window.Image
	some := s.sample()
	err := some.eachFile(ctx, MaxImageFile, o.Begin(dataset.StageValues, len(some.Files)), func(f *File) error {
		err := tree.WithFile(s.From, f.Path, func(file *io.SectionReader) error {
			m, err := s.someValues(ctx, file, o.Values.Bands)
			if err == nil {
				m.Path, m.Label = f.Path, f.Label
				lock.Lock()
				defer lock.Unlock()
				images = append(images, m)
			}
			return err
		})
		if external.Stops(err) { // other machines would choose another window
			return fmt.Errorf("%s: %w", filepath.Join(s.Root, f.Path), err)
		}
		return ctx.Err()
	})
	slices.SortFunc(images, func(a, b window.Image) int { return cmp.Or(a.Label-b.Label, strings.Compare(a.Path, b.Path)) })
	return window.Choose(images), err
}

// someValues returns values from all over an image.
func (s *List) someValues(ctx context.Context, file *io.SectionReader, bands job.Bands) (none window.Image, _ error) {
	if file.Size() > MaxImageFile {
		return none, errTooLarge
	}
	h, err := s.outside.header(file, file.Size())
	if err != nil {
		return none, err
	}
	reserved, err := photo.Reserve(ctx, h.Header, file.Size())
	if err != nil {
		return none, err
	}
	defer reserved.Release()
	content := make([]byte, file.Size())
	if _, err := io.ReadFull(file, content); err != nil {
		return none, err
	}
	if isExternal(h.Header) {
		return s.outside.someValues(content, h.Depth, bands)
	}
	return valuesIn(content, h.Depth, bands)
}

func valuesIn(content []byte, depth imagefile.Depth, bands job.Bands) (window.Image, error) {
	s, err := imagefile.ReadSamples(content, bands)
	if err != nil {
		return window.Image{}, err
	}
	return window.Sample(s, depth), nil
}

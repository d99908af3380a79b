package decode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"convoy/data/external"
	"convoy/data/imagefile"
	"convoy/data/internal/dataset"
	"convoy/data/internal/photo"
	"convoy/data/internal/tree"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/job/reading"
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
	window, err := deep.chooseWindow(ctx, o)
	if err != nil {
		return to.Values, err
	}
	if depths := s.depths(); len(depths) > 1 {
		return to.Values, s.mixedDepths(depths, window, plain > 0)
	}
	s.Notes = append(s.Notes, fmt.Sprintf("the images have %v values, of which %s become black to white: --intensity LOW:HIGH sets another window",
		deep.Files[0].depth(), strings.Replace(window.String(), ":", " to ", 1)))
	to.Values.Intensity = window
	if err := deep.decodeAll(ctx, to, o, keep); err != nil {
		return to.Values, err
	}
	for i := range s.Files {
		if s.Files[i].depth() != imagefile.Plain {
			s.Files[i], deep.Files = deep.Files[0], deep.Files[1:]
		}
	}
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

func (s *List) mixedDepths(depths []string, window job.Intensity, plain bool) error {
	with := func(w job.Intensity) reading.Reading {
		return reading.Reading{Layout: job.Layout{Intensity: w.String()}}
	}
	shared := "equal values mean the same in all images"
	if plain {
		shared = "the 8-bit images stay as they are, and one window suits the others"
	}
	return &reading.Ambiguity{
		Question: fmt.Sprintf("the images in %s differ in depth: %s", s.Root, strings.Join(depths, ", ")),
		Choices: []reading.Choice{
			{Meaning: shared, Add: with(window)},
			{Meaning: "each image uses the whole range of its depth, as photos do", Add: with(anyWindow.Intensity)},
		},
	}
}

// A window is chosen from up to mostValues of each band, in about mostImages. It leaves out one of
// clipped values at each end, so that hot pixels do not count.
const (
	mostImages = 512
	mostValues = 2048
	clipped    = 1000
)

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
		} else if f.Label != files[i-1].Label && firsts < mostImages {
			some.Files, firsts = append(some.Files, f), firsts+1
		}
	}
	return some
}

// chooseWindow ignores broken files, which decoding reports.
func (s *List) chooseWindow(ctx context.Context, o dataset.Options) (job.Intensity, error) {
	var lock sync.Mutex
	var values []float32
	some := s.sample()
	err := some.eachFile(ctx, MaxImageFile, o.Begin(dataset.StageValues, len(some.Files)), func(f *File) error {
		err := tree.WithFile(s.From, f.Path, func(file *io.SectionReader) error {
			found, err := s.someValues(ctx, file, o.Values.Bands)
			lock.Lock()
			defer lock.Unlock()
			values = append(values, found...)
			return err
		})
		if external.Stops(err) { // other machines would choose another window
			return fmt.Errorf("%s: %w", filepath.Join(s.Root, f.Path), err)
		}
		return ctx.Err()
	})
	return windowOf(values), err
}

// someValues returns finite values from all over an image.
func (s *List) someValues(ctx context.Context, file *io.SectionReader, bands job.Bands) (values []float32, _ error) {
	if file.Size() > MaxImageFile {
		return nil, errTooLarge
	}
	h, err := s.outside.header(file, file.Size())
	if err != nil {
		return nil, err
	}
	reserved, err := photo.Reserve(ctx, h.Header, file.Size())
	if err != nil {
		return nil, err
	}
	defer reserved.Release()
	content := make([]byte, file.Size())
	if _, err := io.ReadFull(file, content); err != nil {
		return nil, err
	}
	if isExternal(h.Header) {
		return s.outside.someValues(content, bands)
	}
	return valuesIn(content, bands)
}

func valuesIn(content []byte, bands job.Bands) (values []float32, _ error) {
	s, err := imagefile.ReadSamples(content, bands)
	if err != nil {
		return nil, err
	}
	const prime = 2654435761 // no width shares a factor with it, so no column is preferred
	for _, band := range s.Bands {
		for k := range min(len(band), mostValues) {
			if v := band[k*prime%len(band)]; math.Abs(float64(v)) <= math.MaxFloat32 {
				values = append(values, v)
			}
		}
	}
	return values, nil
}

// windowOf widens the window to round numbers, so that a few more images seldom change it.
func windowOf(values []float32) job.Intensity {
	if len(values) == 0 {
		return job.Intensity{High: 1}
	}
	slices.Sort(values)
	last := len(values) - 1
	for _, cut := range []int{len(values) / clipped, 0} {
		if w, ok := rounded(values[cut], values[last-cut]); ok {
			return w
		}
	}
	w, _ := rounded(min(values[0], 0), max(values[last], 0))
	return cmp.Or(w, job.Intensity{High: 1})
}

// rounded keeps two digits of the distance between low and high. ok is false if they give no window.
func rounded(low, high float32) (w job.Intensity, ok bool) {
	_, digits, _ := strings.Cut(strconv.FormatFloat(float64(high)-float64(low), 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(digits) // it is always a number
	unit := "e" + strconv.Itoa(exponent-1)
	step, _ := strconv.ParseFloat("1"+unit, 64)
	steps := func(v float32) float64 { return float64(float32(float64(v) / step)) }
	exact := job.Intensity{Low: low, High: high}.String()
	for _, text := range []string{fmt.Sprintf("%.0f%s:%.0f%[2]s", math.Floor(steps(low)), unit, math.Ceil(steps(high))), exact} {
		if v, err := job.ParseValues(text, ""); err == nil && low < high {
			return v.Intensity, true
		}
	}
	return w, false
}

package decode

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
	"convoy/internal/data/tree"
	"convoy/internal/job/card"
	"convoy/job"
)

// largestFitted is the number of values up to which a fitted photo is sure to fit into an example.
const largestFitted = dataset.MaxImageBytes / 3

// A fitter fits the original photos of a set to a network's input, by the steps of a prediction.
type fitter struct {
	shape dataset.Shape
	steps *preprocess.Files
	name  string      // as dataset.Set.Fit
	to    conversion  // that has reduced the photos
	cache *photoCache // may be nil
}

func newFitter(in job.Input, shape dataset.Shape, to conversion) (fitter, error) {
	unused := make([]float64, shape.Channels)
	in.Height, in.Width, in.Normalize = shape.Height, shape.Width, job.NormalizeUnit
	steps, err := preprocess.ForFiles(card.Whole(in, unused, unused), preprocess.Options{Background: to.Background, Values: to.Values})
	to.RGB = shape.Channels == 3 // whether it was chosen, or the files have decided it
	return fitter{shape: shape, steps: steps, name: preprocess.FitName(in, job.Data{}), to: to}, err
}

func (f fitter) settings() string { return fmt.Sprintf("%s %v %s", f.to.settings(), f.shape, f.name) }

// addFitted gives a set of photos Examples.Fitted. Only later is it known which are held out, so each file
// is read again when it is first asked for. keep adds the result to the request's spool.
func (s *List) addFitted(set *dataset.Set, to conversion, o tree.Request, keep func([]byte) decoded) error {
	f, err := newFitter(o.FitFor, set.Shape, to)
	if err != nil {
		return err
	}
	set.Fit, f.cache = f.name, openPhotoCache(o.PhotoCache, cacheLimit, f.settings(), len(s.Files))
	for k, e := range []*dataset.Examples{&set.Train, &set.Val, &set.Test} {
		files := s.filesOf(dataset.Splits[k])
		kept, sizes, image := make([]decoded, len(files)), e.Sizes, e.Image
		e.Fitted = func(i int) (fitted []byte, err error) {
			if to.isPrepared(files[i].Path) { // the stored photo is the original
				return nil, nil
			}
			if k := kept[i]; k.there {
				fitted = make([]byte, k.size)
				_, err = o.Spool.ReadAt(fitted, k.offset)
				return fitted, err
			}
			reduced := make([]byte, sizes[i])
			if err := image(i, reduced); err != nil {
				return nil, err
			}
			if fitted, err = f.load(s, files[i], reduced); err != nil {
				return nil, s.fileError(files[i], err)
			}
			if kept[i] == (decoded{}) { // the first call, which no other runs beside
				kept[i] = keep(fitted)
			}
			return fitted, nil
		}
	}
	return nil
}

// load returns Examples.Fitted for a file and its reduced photo.
func (f fitter) load(s *List, file File, reduced []byte) (fitted []byte, err error) {
	content, err := s.reread(file)
	if err != nil {
		return nil, err
	}
	if file.by != 0 {
		return f.loadExternal(content, reduced)
	}
	if f.cache == nil {
		return f.fit(content, reduced)
	}
	key := f.cache.Key(content)
	if fitted = f.cache.Get(key); fitted != nil {
		return fitted, nil
	}
	if fitted, err = f.fit(content, reduced); len(fitted) > 0 {
		f.cache.Put(key, fitted)
	}
	return fitted, err
}

// reread returns the content of a file that has been read before.
func (s *List) reread(file File) (content []byte, err error) {
	err = tree.WithFile(s.From, file.Path, func(r *io.SectionReader) error {
		if r.Size() > MaxImageFile {
			return dataset.ErrChanged
		}
		content = make([]byte, r.Size())
		_, err := io.ReadFull(r, content)
		return err
	})
	return content, err
}

// fitWork is the memory for fitting one photo.
type fitWork struct {
	preprocess.Work
	original preprocess.Fitted
	reduced  resize.Planes
	pixels   []byte
}

var fitWorks = sync.Pool{New: func() any { return new(fitWork) }}

func (f fitter) fit(content, reduced []byte) ([]byte, error) {
	w := fitWorks.Get().(*fitWork)
	defer fitWorks.Put(w)
	if err := f.steps.File(context.Background(), &w.Work, &w.original, content); err != nil {
		return nil, err
	}
	return f.store(w, reduced)
}

// fitDecoded is fit for the pixels of a file.
func (f fitter) fitDecoded(m imagefile.Image, reduced []byte) ([]byte, error) {
	w := fitWorks.Get().(*fitWork)
	defer fitWorks.Put(w)
	m.Format = "" // JPEG would be read from its file
	f.steps.Decoded(&w.Work, &w.original, &m)
	return f.store(w, reduced)
}

// store returns the stored form of w.original.
func (f fitter) store(w *fitWork, reduced []byte) ([]byte, error) {
	if err := photo.Decode(&w.reduced, reduced, f.shape.Channels); err != nil {
		return nil, err
	}
	w.pixels = resize.Sized(w.pixels, f.shape.Bytes())
	f.steps.Fit(&w.Work, w.pixels, w.reduced)
	if bytes.Equal(w.pixels, w.original.Pixels) { // a small photo, which is stored whole
		return nil, nil
	}
	return photo.EncodeFitted(f.shape.Planes(w.original.Pixels)), nil
}

package decode

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"convoy/data/internal/dataset"
	"convoy/data/internal/photo"
	"convoy/data/internal/photocache"
	"convoy/data/internal/resize"
	"convoy/data/internal/tree"
	"convoy/data/prepare"
	"convoy/job"
	"convoy/job/card"
)

// largestFitted is the number of values up to which a fitted photo is sure to fit into an example.
const largestFitted = dataset.MaxImageBytes / 3

// A fitter fits the original photos of a set to a network's input, by the steps of a prediction.
type fitter struct {
	shape dataset.Shape
	steps *prepare.Files
	cache *photocache.Cache // may be nil
}

// addFitted gives a set of photos Examples.Fitted. Only later is it known which are held out, so each file
// is read again when it is first asked for. keep adds the result to the request's spool.
func (s *List) addFitted(set *dataset.Set, to conversion, o tree.Request, keep func([]byte) decoded) error {
	in, unused := o.FitFor, make([]float64, set.Channels)
	in.Height, in.Width, in.Normalize = set.Height, set.Width, job.NormalizeUnit
	steps, err := prepare.ForFiles(card.Whole(in, unused, unused), prepare.Options{Background: to.Background, Values: to.Values})
	if err != nil {
		return err
	}
	set.Fit, to.cache = prepare.FitName(in, job.Data{}), nil
	f := fitter{set.Shape, steps, photocache.Open(o.PhotoCache, photocache.Limit, fmt.Sprintf("%#v %v %s", to, set.Shape, set.Fit), len(s.Files))}
	for k, e := range []*dataset.Examples{&set.Train, &set.Val, &set.Test} {
		files := s.filesOf(dataset.Splits[k])
		kept, sizes, image := make([]decoded, len(files)), e.Sizes, e.Image
		e.Fitted = func(i int) (fitted []byte, err error) {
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
	var content []byte
	err = tree.WithFile(s.From, file.Path, func(r *io.SectionReader) error {
		if r.Size() > MaxImageFile {
			return dataset.ErrChanged
		}
		content = make([]byte, r.Size())
		_, err := io.ReadFull(r, content)
		return err
	})
	if err != nil {
		return nil, err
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

// fitWork is the memory for fitting one photo.
type fitWork struct {
	prepare.Work
	original prepare.Fitted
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

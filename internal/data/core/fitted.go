package core

import (
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/preprocess"
	"convoy/internal/numeric/threads"
	"convoy/internal/text"
	"convoy/job"
)

// Training photos are reduced and compressed, which no other program can repeat. So a held-out photo is
// also stored as a prediction fits its file, and an evaluation gets the scores of a prediction.

func checkFit(in job.Input) error {
	fit := preprocess.FitOf(in)
	known := slices.Contains([]string{"", job.FitCrop, job.FitPad, job.FitSquash}, fit.Fit) &&
		slices.Contains([]string{job.FilterBilinear, job.FilterBicubic}, fit.Filter) &&
		slices.Contains([]string{job.RoundEven, job.RoundDown}, fit.CropRounding)
	if !known || !(fit.CropPct >= 0.25 && fit.CropPct <= 1) {
		return fmt.Errorf("fit photos by %q: want the input of a valid job", preprocess.FitName(in, job.Data{}))
	}
	return nil
}

// fitUsed returns the Manifest.Fitted whose photos the evaluation of a job reads, or "".
func fitUsed(in job.Input, d job.Data) string {
	if in.Photos != job.PhotosOriginal {
		return ""
	}
	return preprocess.FitName(in, d)
}

// EvaluatesOriginals reports whether the held-out photos of m are fitted for an input. If they are
// not, its evaluation reads the reduced ones.
func EvaluatesOriginals(m Manifest, in job.Input) bool {
	return m.Fitted != "" && m.Fitted == fitUsed(in, job.Data{Height: m.Height, Width: m.Width})
}

// withFitted returns the set with both forms of its held-out photos, if it has a Fit.
func withFitted(ctx context.Context, files dataset.Set, p Progress) (_ dataset.Set, err error) {
	if files.Fit == "" {
		return files, nil
	}
	advance := begin(p, stageFit, files.Val.Len()+files.Test.Len())
	if files.Val, err = joined(ctx, files.Val, advance); err == nil {
		files.Test, err = joined(ctx, files.Test, advance)
	}
	return files, err
}

// joined returns examples whose images have both forms.
func joined(ctx context.Context, e dataset.Examples, advance func(int)) (dataset.Examples, error) {
	both := e
	both.Sizes = make([]int32, e.Len())
	both.Image = func(i int, stored []byte) error {
		reduced := make([]byte, e.Sizes[i])
		if err := e.Image(i, reduced); err != nil {
			return err
		}
		fitted, err := e.Fitted(i)
		if err == nil && photo.JoinedSize(len(reduced), len(fitted)) != len(stored) {
			err = dataset.ErrChanged
		}
		copy(stored, photo.Join(reduced, fitted))
		return err
	}
	return both, threads.For(ctx, e.Len(), e.Len(), func(i int) error {
		defer advance(1)
		fitted, err := e.Fitted(i)
		both.Sizes[i] = int32(photo.JoinedSize(int(e.Sizes[i]), len(fitted)))
		return err
	})
}

// fittedOf returns Examples.Fitted for a split of photos. A set that was read from files fits any of
// them. Other sets have only the forms that they store.
func (s *Set) fittedOf(name string, photos photoSplit) func(i int) ([]byte, error) {
	if of := s.fitted[name]; of != nil {
		return of
	}
	return func(i int) ([]byte, error) {
		stored, _ := photos.stored.Record(i, nil)
		_, fitted := photo.Parts(stored)
		return fitted, s.Err()
	}
}

// A HeldOut is an example as an evaluation reads it. The zero value is ready for use.
type HeldOut struct {
	Photo
	// Fit is the Manifest.Fitted of a Photo that is fitted already. Otherwise it is "".
	Fit string
}

// FitOf returns the Manifest.Fitted whose photos p evaluates, or "".
func FitOf(p *Preparation) string { return p.fitUsed }

// ReadHeldOut is Photos.Photo, but reads the fitted form if the example has one for this fit.
func ReadHeldOut(s Photos, i int, fit string, h *HeldOut) (label int) {
	photos, ok := s.(photoSplit)
	if !ok {
		h.Fit = ""
		return s.Photo(i, &h.Photo)
	}
	label, fitted := photos.read(i, fit, &h.Photo)
	h.Fit = text.If(fitted, fit)
	return label
}

// PrepareHeldOut is Preparation.Photo for the result of ReadHeldOut with the FitOf p.
func PrepareHeldOut(p *Preparation, h HeldOut, dst []float32) {
	if h.Fit == "" {
		p.Photo(h.Photo, dst)
		return
	}
	w := p.take()
	defer p.give(w)
	p.steps.Floats(&w.steps, dst, h.Pixels)
}

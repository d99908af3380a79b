package decode

import (
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/preprocess"
	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/job"
)

// This file gives the images of an evaluation the steps of a prediction that training images do not get.

// redrawsDigits reports whether the model that will score a set cuts each digit out and centres it.
func redrawsDigits(o dataset.Options) bool {
	return o.Model != nil && o.Model.Figure != card.Figure{}
}

// redrawing returns a conversion that makes each image an example as a prediction with o.Model does.
func (s *List) redrawing(to conversion, o dataset.Options) (_ conversion, err error) {
	_, d := o.Model.Job()
	to.Height, to.Width, to.RGB = d.Height, d.Width, false
	if to.redraws, err = preprocess.ForFiles(*o.Model, preprocess.Options{}); err != nil {
		return to, err
	}
	return to, o.Fits(s.set(dataset.Shape{Channels: 1, Height: d.Height, Width: d.Width}), len(s.Files))
}

// refuseBlank gives each file that the window makes blank the error that a prediction with model gives it.
func (s *List) refuseBlank(model *card.Input, used job.Intensity) {
	trained := model.Trained()
	for i := range s.Files {
		if f := &s.Files[i]; f.err == nil && f.coding != nil && trained.IsBlank(*f.coding, f.lost&imagefile.LostInWindow != 0, used) {
			f.err = coding.BlankError(used, trained.Notice(coding.Of(1, f.coding), used))
		}
	}
}

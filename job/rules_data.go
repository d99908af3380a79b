package job

import (
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/target"
)

// This file has the rules for how a job's images are stored and divided into splits.

// readsImages reports whether the job's images have been read, or are about to be.
func readsImages(f *draft) bool {
	return f.facts.Images != nil || f.facts.Pending&jobfacts.NeedImages != 0
}

func hasPhotos(f *draft) bool {
	return f.facts.Images != nil && f.facts.Images.Data.Photos != Reduction{}
}

func hasReducedImages(f *draft) bool {
	return hasPhotos(f) && f.facts.Images.FromFiles && f.Input.Fit == ""
}

// chooseSquash gives a fit to a job without one, whose images were stored as photos because they are huge
// or because the teacher needs them larger.
func (f *draft) chooseSquash() { f.fail(f.chooseSetting(OriginData, "input.fit", FitSquash)) }

// mayCutImages is also true before the images are read, so that a job shows its fit as soon as its weights are known.
func mayCutImages(f *draft) bool {
	tunesPublished := hasPublishedWeights(f) && !f.facts.Published.Exact
	return readsImages(f) || tunesPublished || f.harms(jobfacts.CentreCrop)
}

// showWholeImages replaces a centre crop that the user has not chosen. Before the images are read, only
// --target-column tells the kind of target. That saves reading them twice, because photos are stored for their fit.
func (f *draft) showWholeImages() {
	d, in := f.Data.Expected(), &f.Input
	if f.facts.Images != nil {
		d = f.facts.Images.Data
	}
	cutsPhotos := in.Fit == "" && d.Photos != Reduction{} && !d.Kind().Has(target.Cropping)
	if !in.cropsCentre() && !cutsPhotos || f.keepsCrop(d) {
		return
	}
	choose(f, OriginWeights, "input.crop_pct", &in.CropPct, 0)
	if in.Fit != FitPad {
		choose(f, OriginWeights, "input.fit", &in.Fit, FitSquash)
	}
	if !d.Kind().Has(target.Cropping) && !f.Gives("input.fit") && in.Fit == FitSquash {
		f.tell(notice.Notef(jobfacts.Uncropped, "images are resized without a crop, which would change counts and sizes").
			Advise("`--fit pad` also keeps their aspect ratio"))
	}
}

// keepsCrop reports whether a job on the data set d keeps its centre crop. The crop of published weights suits
// ImageNet, whose objects are in the middle, but it hides a flaw at the edge of a part.
func (f *draft) keepsCrop(d Data) bool {
	if f.origin == nil || f.isRecord() {
		return true
	}
	earlier := f.origin.inherited
	switch {
	case f.harms(jobfacts.CentreCrop):
		return false
	case !d.Kind().Has(target.Cropping): // the crop of an earlier run with such targets was the user's choice
		return earlier != nil && !earlier.Data.Kind().Has(target.Cropping)
	case earlier != nil, !f.published(), f.Facts().Published.Exact:
		return true
	}
	return f.Gives("input.fit") && f.Input.Fit == FitCrop
}

func (f *draft) recordImages() { f.recordData(f.facts.Images.Source) }

// recordData completes the data keys with what was found, so that they open the same set again.
func (f *draft) recordData(found Source) {
	defer f.adjusted(f.File, keysUnder("data.")...)
	f.Data = found
}

// chooseOriginals stores the default of input.photos, which the record of an earlier release's run lacks.
func (f *draft) chooseOriginals() {
	if f.ReadsOriginals() {
		choose(f, OriginData, "input.photos", &f.Input.Photos, PhotosOriginal)
	}
}

func dividesImages(f *draft) bool {
	return f.facts.Splits != nil || f.facts.Pending&jobfacts.NeedSplits != 0
}

func (f *draft) recordSplits() { f.recordData(f.facts.Splits.Source) }

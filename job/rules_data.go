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

// showWholeImages prevents a crop that would change the targets. Before the images are read, only
// --target-column tells the kind of target. That saves reading them twice, because photos are stored for their fit.
func (f *draft) showWholeImages() {
	d := f.Data.Expected()
	if f.facts.Images != nil {
		d = f.facts.Images.Data
	}
	if f.removeCrop(d) && f.Origin("input.fit") != OriginTyped && f.Input.Fit == FitSquash {
		f.tell(notice.Notef(jobfacts.Uncropped, "images are resized without a crop, which would change counts and sizes").
			Advise("`--fit pad` also keeps their aspect ratio"))
	}
}

// removeCrop replaces a centre crop that the user has not chosen, if a crop would change the targets of d. It
// reports whether it did. The crop of an earlier run with such targets was the user's choice too.
func (f *draft) removeCrop(d Data) bool {
	in := &f.Input
	cutsMargin := in.CropPct != 0 && in.CropPct != 1
	cutsPhotos := in.Fit == "" && d.Photos != Reduction{}
	crops := in.Fit == FitCrop || cutsMargin || cutsPhotos
	if !crops || d.Kind().Has(target.Cropping) || f.origin == nil || f.isRecord() {
		return false
	}
	if earlier := f.origin.inherited; earlier != nil && !earlier.Data.Kind().Has(target.Cropping) {
		return false
	}
	before := *in
	if !f.claim(OriginWeights, "input.crop_pct") {
		return false
	}
	in.CropPct = 0
	if in.Fit != FitPad {
		choose(f, OriginWeights, "input.fit", &in.Fit, FitSquash)
	}
	return *in != before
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

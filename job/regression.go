package job

import (
	"convoy/internal/target"
	"convoy/internal/text"
)

// This file has the defaults in which regression differs from classification.

// Expected returns what is known of a set's targets before it is read. An imported set needs no column, so
// it may still turn out to have numbers.
func (s Source) Expected() Data {
	return Data{Target: text.If(s.Table.TargetColumn != "", TargetNumbers)}
}

// ShowWhole replaces a centre crop that the user has not chosen, if a crop would change the targets of d. It
// reports whether it did. The crop of an earlier run with such targets was the user's choice too.
func (f *File) ShowWhole(d Data) bool {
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

// tuningFactors returns the factors for the head's rate and for the epochs while all layers train. A probability
// saturates, but a number shows all noise of the head's steps, and its error keeps falling for longer.
func tuningFactors(d Data) (headRate float64, epochs int) {
	if d.Kind().Has(target.Probabilities) {
		return 1, 1
	}
	return 0.2, 2
}

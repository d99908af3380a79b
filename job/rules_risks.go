package job

import (
	"convoy/internal/jobfacts"
	"convoy/nn"
)

// This file has the rule that turns off the defaults which harm a job's data set. Package internal/prepare/auto runs
// the trials, and their result reaches the resolver as a fact.

// Risks returns the defaults of a resolved job that trials should validate. Trials take time, so only a job whose
// settings are left to Convoy has any: one with the model auto or an effort, and an update of an earlier run.
// Risks serves Convoy's own commands, and can change from release to release.
func (f File) Risks() (risks jobfacts.Risks) {
	if f.origin == nil || f.isRecord() || f.Weights.From == "" || f.Weights.Partial || f.Schedule.Start != (Start{}) {
		return 0
	}
	updates := f.origin.inherited != nil
	leftToConvoy := f.Origin("model.name") == OriginAuto || f.hasEffort() && f.Model != Listed
	if !updates && !leftToConvoy {
		return 0
	}
	add := func(risk jobfacts.Risks, isUsed bool, keys ...string) {
		for _, key := range keys {
			isUsed = isUsed && !f.Gives(key)
		}
		if isUsed {
			risks |= risk
		}
	}
	tunes := !f.headOnly()
	// The trials have no teacher, and low-rank gradients need layers that train.
	mayFreeze := f.Teacher.From == "" && f.LowRank == 0
	add(jobfacts.CentreCrop, updates && f.Input.cropsCentre(), "input.fit", "input.crop_pct")
	add(jobfacts.RandomCrops, tunes && f.Augment.ResizedCrop > 0, "augment.resized_crop")
	add(jobfacts.Flips, tunes && f.Augment.Flip, "augment.flip")
	add(jobfacts.Tuning, tunes && mayFreeze && len(f.Stages) > 1, "stages", "model.freeze")
	return risks
}

// harms reports whether a risk has proved harmful. The job of a fold remembers that from the job's own resolution.
func (f *draft) harms(risk jobfacts.Risks) bool {
	return (f.facts.Harmful|f.Facts().Harmful)&risk != 0
}

func hasHarmfulTraining(f *draft) bool {
	return f.harms(jobfacts.RandomCrops | jobfacts.Flips | jobfacts.Tuning)
}

// avoidHarm precedes the rules that choose these defaults, and its origin outranks theirs.
func (f *draft) avoidHarm() {
	if f.harms(jobfacts.RandomCrops) {
		choose(f, OriginAuto, "augment.resized_crop", &f.Augment.ResizedCrop, 0)
	}
	if f.harms(jobfacts.Flips) && f.claim(OriginAuto, "augment.flip") {
		f.Augment.Flip, f.Augment.Alternate = false, false
	}
	if f.harms(jobfacts.Tuning) {
		choose(f, OriginAuto, "model.freeze", &f.Weights.Freeze, []string{nn.Backbone})
	}
}

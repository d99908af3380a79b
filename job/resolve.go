package job

import (
	"cmp"
	"slices"
	"strings"
)

// This file is the resolver: it decides the value of each key that a job leaves out. A job learns
// about itself in steps, and each step may choose values:
//
//	Parse             the job is read   ResolvePretrained, and ApplyDefaults without a data set
//	Adopt             the config.json   model and input
//	AdoptConverted    the config.json   layers, and which are frozen
//	Inherit           an earlier run    the same
//	Choose            the images        validation split, fit and photos; normalisation, from the weights
//	InheritTraining   the classes       an earlier run's augmentation, balancing and frozen layers
//	ShowWhole         the targets       no crop for regression
//	ApplyDefaults     the set's size    withEffort, withMuon, fromModule, fineTune or fromScratch, then chooseMetric
//	Learn             images, network   facts for withEffort and withMuon
//	MeasureWith       the weights       the learning rates of a converted network
//	ProtectLastBatch  the network       share_last
//	Choose            a step's cost     with plan_for: batch, micro-batches, epochs and wire format
//
// All of them write through claim, which applies the order of precedence and records the origin.

// Origin says where a value comes from.
type Origin string

// These are the origins, in their order of precedence.
const (
	OriginTyped   Origin = "typed"   // the job file, an override or a flag
	OriginPlan    Origin = "plan"    // the machines of plan_for
	OriginEffort  Origin = "effort"  // the level of effort
	OriginRun     Origin = "run"     // the training of the run that the weights come from
	OriginWeights Origin = "weights" // how pretrained weights were published, and the defaults of fine-tuning
	OriginData    Origin = "data"    // the data set's size, labels or files
	OriginModel   Origin = "model"   // the model's tuned defaults
	OriginDefault Origin = "default" // the general default
)

// rank is higher for an origin that takes precedence. The last two are equal: one step chooses
// between them, and may choose again.
func (o Origin) rank() int {
	return slices.Index([]Origin{OriginData, OriginWeights, OriginRun, OriginEffort, OriginPlan, OriginTyped}, o)
}

// Origin returns where the value of a key comes from.
func (f File) Origin(key string) Origin {
	if f.Gives(key) {
		return OriginTyped
	}
	return cmp.Or(f.chosen(key), OriginDefault)
}

// chosen returns the origin with which the resolver has set a key or its group, else "".
func (f File) chosen(key string) Origin {
	if f.origin == nil {
		return ""
	}
	return cmp.Or(f.origin.chosen[key], f.origin.chosen[parent(key)])
}

// claim reports whether an origin may set all these keys, and if so records that it does.
func (f *File) claim(from Origin, keys ...string) bool {
	if slices.ContainsFunc(keys, func(key string) bool { return f.Origin(key).rank() > from.rank() }) {
		return false
	}
	if f.origin != nil {
		f.origin = f.origin.clone()
		for _, key := range keys {
			f.origin.chosen[key] = from
		}
	}
	return true
}

// choose sets the field of a key, unless its value takes precedence.
func choose[T any](f *File, from Origin, key string, field *T, value T) {
	if f.claim(from, key) {
		*field = value
	}
}

// Choose is Set for a default: it leaves a key alone whose origin takes precedence. A typed key
// still leaves the choice open if it is input.normalize: auto, or an empty input.fit.
func (f *File) Choose(from Origin, setting string) error {
	key, value, _ := strings.Cut(setting, "=")
	switch {
	case key == "input.normalize" && from == OriginWeights && f.Input.Normalize == NormalizeAuto:
		f.origin = f.origin.without(normalizeKeys...)
	case key == "input.fit" && f.Input.Fit == "" && f.Gives(key):
		f.origin = f.origin.without(key)
	}
	if !f.claim(from, key) {
		return nil
	}
	return f.override(key, value)
}

// resolve applies the defaults that are known when a file and its overrides have been read.
func (f *File) resolve() {
	f.ResolvePretrained()
	f.claim(OriginDefault, "optimizer.lr") // see tuned
	if f.Optimizer.canonical().Type == OptimizerAdamW {
		choose(f, OriginDefault, "optimizer.weight_decay", &f.Optimizer.WeightDecay, adamWDecay)
	}
	f.ApplyDefaults(Data{})
}

// tuned reports whether Parse found no learning rate. Tuned defaults only work together, so a job
// with its own learning rate gets none of them. Nor does a File that a program has put together.
func (f File) tuned() bool { return f.chosen("optimizer.lr") != "" }

// ApplyDefaults adapts the settings to a data set, which Parse did not know yet. If
// the file gives no learning rate, ApplyDefaults chooses the optimizer, schedule and
// batch size with which the network learns this set. Values that the file gives
// stay. A file written by File.YAML gives all of them. ApplyDefaults also chooses
// the metric that compares epochs.
func (f *File) ApplyDefaults(d Data) {
	// Weights that leave main layers random need the defaults of training from scratch. Published
	// ones keep those of fine-tuning despite a learning rate, but only in a new job.
	published := f.published() && !f.Recorded() && !f.Gives("model.loaded")
	transfer := f.Weights.From != "" && !f.Weights.Partial
	switch {
	case f.hasEffort() && !transfer:
		f.withEffort(d)
	case f.hasMuonDefaults() && !transfer:
		f.withMuon(d)
	case f.hasEffort(), f.hasMuonDefaults():
		f.fineTune(d)
	case f.module() != nil:
		f.fromModule(d)
	case transfer && (f.tuned() || published):
		f.fineTune(d)
	case f.tuned():
		f.fromScratch(d)
	}
	f.chooseMetric(d)
	f.chooseNoBest(d)
	f.chooseThresholds(d)
	f.chooseTemperature()
}

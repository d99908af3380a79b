package job

import (
	"cmp"
	"strings"
)

// This file has the defaults of training from random weights with SGD or Adam.

// chooseModelDefaults chooses the tuned settings of the job's network.
func (f *draft) chooseModelDefaults() {
	d := f.data
	s, o := DefaultsFor(f.Model, d), &f.Optimizer
	if _, named := family(f.Model); named && d.Train > 0 {
		choose(f, OriginData, "batch", &f.Batch, max(batchFor(d), f.MicroBatches, 2*s.MicroBatch, f.weightedBatch(d)))
	}
	if s.MicroBatch > 0 {
		f.chooseMicroBatches(OriginModel, s.MicroBatch)
	}
	from, lr := OriginModel, s.Rate(max(1, f.Batch))
	if o.adaptive() {
		from, lr, s.Momentum, s.ClipNorm = OriginDefault, adamLR, 0, 0
	}
	choose(f, from, "optimizer.lr", &o.LR, lr)
	choose(f, from, "optimizer.momentum", &o.Momentum, s.Momentum)
	choose(f, from, "optimizer.clip_norm", &o.ClipNorm, s.ClipNorm)
	choose(f, OriginModel, "schedule.type", &f.Schedule.Type, s.Schedule)
	choose(f, OriginModel, "model.init", &f.Init, s.Init)
	f.chooseNormalize(s)
}

// chooseMicroBatches gives each micro-batch at least that many examples.
func (f *draft) chooseMicroBatches(from Origin, examples int) {
	choose(f, from, "micro_batches", &f.MicroBatches, max(MicroBatchesOf(f.Batch, examples), min(f.Wire.Unit, defaultMicroBatches)))
}

// chooseNormalize chooses the normalisation of s, or leaves it to the job's weights.
func (f *draft) chooseNormalize(s Defaults) {
	in := &f.Input
	if f.Weights.From != "" {
		return
	}
	choose(f, OriginModel, "input.normalize", &in.Normalize, s.Normalize)
	hasOwnRange := f.Gives("input.normalize") && (f.Gives("input.low") || f.Gives("input.high"))
	if in.Normalize == NormalizeRange && s.Normalize == NormalizeRange && !hasOwnRange { // the missing end of a typed range is 0
		choose(f, OriginModel, "input.low", &in.Low, s.Low)
		choose(f, OriginModel, "input.high", &in.High, s.High)
	}
}

// weightedBatch returns the smallest default batch. With class weights most batches should have an
// example of a minority class: otherwise a few large gradients carry its class, and clipping
// cancels their weight.
func (f File) weightedBatch(d Data) int {
	batch := smallestBatch
	for !f.ClassWeights.IsZero() && batch < 64 && d.Train >= 30*batch {
		batch *= 2
	}
	return batch
}

func repeatsExamples(f *draft) bool {
	return trainsBy(modelDefaults, muonFromScratch)(f) && f.Sampling == SamplingBalanced && f.data.Train > 0
}

// chooseShift moves images by an eighth, which unlike mirroring suits all classes.
func (f *draft) chooseShift() {
	height, width := f.augmentedSize()
	if !f.statesAugmentation() && f.Augment.Crop == 0 { // augment.crop moves them already
		choose(f, OriginData, "augment.shift", &f.Augment.Shift, min(height/8, width/8, maxPad))
	}
}

// augmentedSize returns the size of the images that augmentation changes: the fitted ones, or else the stored ones.
func (f *draft) augmentedSize() (height, width int) {
	if f.Input.Fit != "" {
		return f.Input.Resized(f.data)
	}
	return f.data.Height, f.data.Width
}

// DefaultOverrides returns the overrides, KEY=VALUE, that would change a recipe's
// settings to the defaults of its network. It returns none if the recipe has them
// already, or if the job has Muon or an untuned optimizer, or starts from another job or from pretrained weights.
func (r Recipe) DefaultOverrides() (sets []string) {
	if r.Stored() != (Start{}) || r.Optimizer.muon() || r.Optimizer.kind().usualLR != 0 {
		return nil
	}
	was := FileOf(r)
	f := was
	f.origin = f.origin.override("batch", "")
	if r.Input.Normalize != NormalizeAuto {
		f.origin = f.origin.override("input.normalize", "")
	}
	f.apply(Facts{Data: &r.Data}, (*draft).chooseModelDefaults)
	f.Optimizer.Nesterov = f.Optimizer.Nesterov && f.Optimizer.Momentum != 0
	for _, name := range strings.Fields("optimizer.lr optimizer.momentum optimizer.nesterov optimizer.clip_norm schedule model.init input.normalize input.low input.high") {
		get := lookup(cmp.Or(shorthands[name], name)).get
		if get(&f) != get(&was) || name == "schedule" && r.Schedule.ScaleBatch != 0 {
			sets = append(sets, name+"="+textOf(get(&f)))
		}
	}
	return sets
}

package job

import (
	"math"
	"slices"

	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/nn"
)

// This file has the defaults of transfer learning from pretrained weights. First the head trains
// on cached features of the frozen backbone, then all layers train with low rates that fall
// towards the input (Kumar, Raghunathan, Jones, Ma and Liang, "Fine-tuning can distort pretrained
// features and underperform out-of-distribution", 2022). docs/reference/studies.md has the
// experiments that chose the numbers.
const (
	// A head that trains by itself gets headEpochs. Before all layers it needs only firstSteps.
	headEpochs, firstSteps = 10, 90
	// headRate suits headSteps steps on images with a side of headSide pixels.
	headRate, headSteps, headSide = 0.01, 320, 224

	tuningEpochs = 2
	// tuningRate is the head's rate while all layers train in batches of tuningBatch.
	tuningRate, tuningBatch = 0.005, 16
	// Sets below fewPhotos get a lower rate. The network would memorise them, and be too sure.
	fewPhotos = 400
	// A planned batch leaves all layers few steps. They need a short momentum, and a higher rate in
	// the first layers.
	plannedBeta1, plannedFirstLayer = 0.6, 0.02
	// sgdFactor converts Adam's rates to those of SGD with momentum, and muonFactor to Muon's.
	sgdFactor, muonFactor = 10, 16
)

// rateFactor converts Adam's rates of fine-tuning to the optimizer's.
func (o Optimizer) rateFactor() float64 {
	switch {
	case o.adaptive():
		return max(1, float64(o.kind().usualLR)/adamLR)
	case o.muon():
		return muonFactor
	}
	return sgdFactor
}

// headOnly reports whether the whole backbone is frozen.
func (f File) headOnly() bool { return slices.Contains(f.Weights.Freeze, nn.Backbone) }

func (f *draft) chooseTuningOptimizer() {
	f.preferMuon()
	f.chooseOptimizer()
}

// chooseTuningStages chooses the epochs, the learning rate and the stages.
func (f *draft) chooseTuningStages() {
	d, headOnly := f.data, f.headOnly()
	perEpoch := max(1, f.Recipe(d).Sequence().BatchesPerEpoch())
	head := headEpochs
	if !headOnly {
		head = min((firstSteps+perEpoch-1)/perEpoch, headEpochs)
	}
	f.chooseStages(d, f.chooseEpochs(d, head, headOnly), float64(perEpoch), headOnly)
}

// chooseTransfer chooses the batch, and what all jobs with pretrained weights have in common.
func (f *draft) chooseTransfer() {
	d, batch := f.data, tuningBatchFor(f.data)
	if f.method == linearProbe && f.headOnly() {
		batch = probeBatchFor(d)
	}
	if f.Gives("micro_batches") {
		batch = max(batch, f.MicroBatches)
	}
	choose(f, OriginData, "batch", &f.Batch, batch)
	f.chooseMicroBatches(OriginWeights, 4)
	choose(f, OriginWeights, "schedule.type", &f.Schedule.Type, ScheduleLinear)
	choose(f, OriginWeights, "checkpoint.keep", &f.Checkpoint.Keep, 1)
}

// chooseTransferAugment adds random crops only with an effort, whose trials validate them. The usual few epochs gain
// little from crops, and some data sets lose much.
func (f *draft) chooseTransferAugment() {
	switch d, headOnly := f.data, f.headOnly(); {
	case f.hasEffort():
		f.strengthenTuning(d, headOnly)
	case f.statesAugmentation(), f.module() != nil && f.module().Ready:
	case !d.Kind().Has(target.Cropping): // a mirror would change a position or an angle
	case f.published() && !headOnly && f.Input.Fit != "":
		choose(f, OriginWeights, "augment.flip", &f.Augment.Flip, true)
	}
}

// flipsByDefault reports whether the defaults of fine-tuning or the earlier run's settings mirror the job's images, or
// would have done so. An effort has its own, stricter test.
func flipsByDefault(f *draft) bool {
	from := f.Origin("augment.flip")
	return f.Augment.Flip && (from == OriginWeights || from == OriginRun) || f.facts.MirroredClasses.Found() && from != OriginTyped
}

// keepClassesApart turns the flips off if they would give training images the wrong label.
func (f *draft) keepClassesApart() {
	switch found := f.facts.MirroredClasses; {
	case found == nil:
	case found.Unread:
		f.tell(notice.Notef("mirroring_untested", "images are also mirrored, and the data set is too large to download for a test of whether that turns one class into another").
			Advise("if left and right matter, add `--set augment.flip=false`"))
	case found.Pair != nil:
		f.change().mirroredClasses = true
		f.tell(notice.Notef("mirrored_classes", "images are not mirrored, because classes %q and %q look like each other's mirror images", found.Pair[0], found.Pair[1]).
			Advise("if left and right do not matter, add `--set augment.flip=true`"))
	}
	if f.origin.mirroredClasses {
		choose(f, OriginWeights, "augment.flip", &f.Augment.Flip, false)
	}
}

// chooseEpochs chooses the length of a job whose head should train for some epochs. It returns how
// many the head gets.
func (f *draft) chooseEpochs(d Data, wanted int, headOnly bool) (head float64) {
	_, longer := tuningFactors(d)
	epochs, head := wanted+longer*f.tuningEpochs(), float64(wanted)
	switch {
	case headOnly:
		epochs = wanted
	case f.Gives("stages"):
		epochs = int(math.Ceil(epochsBeforeLast(f.Stages))) + longer*f.tuningEpochs()
	}
	choose(f, OriginData, "epochs", &f.Epochs, epochs)
	switch {
	case headOnly:
		head = float64(f.Epochs)
	case f.Epochs == epochs, f.chosen("epochs") == OriginPlan:
	case f.Epochs < 3:
		head = float64(f.Epochs) / 5
	default:
		head = min(head, float64(f.Epochs/3))
	}
	return head
}

// chooseOptimizer chooses AdamW, unless the file names an optimizer or a setting of SGD.
func (f *draft) chooseOptimizer() {
	o := &f.Optimizer
	if o.Type == "" && !o.Nesterov && f.claim(OriginWeights, "optimizer.type", "optimizer.momentum") {
		o.Type, o.Momentum = OptimizerAdamW, 0
		choose(f, OriginWeights, "optimizer.weight_decay", &o.WeightDecay, adamWDecay)
	}
	if !o.adaptive() {
		choose(f, OriginWeights, "optimizer.momentum", &o.Momentum, 0.9)
	}
	clip := float32(1)
	if o.adaptive() && !f.ClassWeights.IsZero() { // it would cancel the weight of a batch's rare examples
		clip = 0
	}
	choose(f, OriginWeights, "optimizer.clip_norm", &o.ClipNorm, clip)
}

// chooseStages chooses the learning rate and the stages. The head trains for that many epochs.
func (f *draft) chooseStages(d Data, head, perEpoch float64, headOnly bool) {
	first, rate := f.headRate(d, head*perEpoch), tuningRate*math.Sqrt(float64(f.Batch)/tuningBatch)
	if 0 < d.Train && d.Train < fewPhotos {
		rate *= math.Sqrt(float64(d.Train) / fewPhotos)
	}
	ofHead, ofBackbone := f.rateShares(d)
	calmer, _ := tuningFactors(d)
	ofHead *= calmer
	rate *= ofHead
	slowsBackbone := slices.ContainsFunc(f.Stages, func(s Stage) bool { return s.BackboneLRFactor != [2]float32{} })
	if f.Gives("stages") && !slowsBackbone { // the backbone gets the whole rate
		rate = adamLR
	}
	first, rate = first*f.Optimizer.rateFactor(), rate*f.Optimizer.rateFactor()
	tuning := Stage{BackboneLRFactor: [2]float32{0.01, 0.1}}
	if f.chosen("batch") == OriginPlan && !headOnly {
		tuning.BackboneLRFactor[0] = plannedFirstLayer
		if f.Optimizer.adam() {
			choose(f, OriginPlan, "optimizer.beta1", &f.Optimizer.Beta1, Given(plannedBeta1))
		}
	}
	for i, factor := range tuning.BackboneLRFactor {
		tuning.BackboneLRFactor[i] = twoDigits(float64(factor) * ofBackbone / ofHead)
	}
	f.headThen(tuning, d, head, first, rate, headOnly)
}

// headThen chooses a stage in which the head trains for some epochs at the rate first. Unless
// headOnly, the stage tuning follows at the other rate.
func (f *draft) headThen(tuning Stage, d Data, head, first, rate float64, headOnly bool) {
	var probe Stage
	if f.Schedule.WarmupEpochs == 0 && f.Schedule.WarmupSteps == 0 {
		probe.Warmup, tuning.Warmup = 0.1, 0.2
	}
	tuning.Statistics = StatisticsGiven
	stages := []Stage{tuning}
	if headOnly {
		rate, stages = first, []Stage{probe}
	}
	if f.wasParsed() {
		choose(f, OriginWeights, "optimizer.lr", &f.Optimizer.LR, twoDigits(rate))
	}
	if !headOnly && (d.Train == 0 || f.Recipe(d).trainingSteps() > 1) {
		probe.Epochs, probe.Freeze, probe.Augment = float32(head), []string{nn.Backbone}, AugmentNone
		probe.LRFactor = twoDigits(first / float64(f.Optimizer.LR))
		stages = []Stage{probe, tuning}
	}
	if f.Schedule.Type == ScheduleCurve && f.Gives("optimizer.lr") { // they give each step its rate, which stages would restart
		stages = nil
	}
	choose(f, OriginWeights, "stages", &f.Stages, stages)
}

// headRate returns Adam's rate for a new head. The features are means over the last maps, so they
// scatter more for small images. A short training needs larger steps.
func (f *draft) headRate(d Data, steps float64) float64 {
	share := f.relativeSide(d)
	if f.scaled() {
		share, _ = f.rateShares(d)
	}
	return headRate * share * min(math.Sqrt(headSteps/steps), 3)
}

// relativeSide returns the side of the network's input as a multiple of headSide, within the range
// in which the rates were tried.
func (f *draft) relativeSide(d Data) float64 {
	height, width := f.Input.Size(d)
	return min(max(math.Sqrt(float64(height*width))/headSide, 0.25), 1.5)
}

// tuningBatchFor returns a small batch, so that a small set gets enough steps. Given statistics
// do not depend on its size.
func tuningBatchFor(d Data) int {
	batch := smallestBatch
	for batch < 64 && d.Train >= 50*batch*batch/smallestBatch {
		batch *= 2
	}
	return batch
}

// tuningFactors returns the factors for the head's rate and for the epochs while all layers train. A probability
// saturates, but a number shows all noise of the head's steps, and its error keeps falling for longer.
func tuningFactors(d Data) (headRate float64, epochs int) {
	if d.Kind().Has(target.Probabilities) {
		return 1, 1
	}
	return 0.2, 2
}

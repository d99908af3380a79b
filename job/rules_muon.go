package job

import (
	"math"

	"convoy/internal/jobfacts"
	"convoy/internal/numeric/fmath"
)

// This file has the defaults of training from scratch with Muon. Its update has the same size whatever
// the gradient's is, so one rule serves all networks.
const (
	// muonRate suits batches of muonBatch, and a network with batch normalisation. The rate grows with
	// the batch to the power ratePower.
	muonRate, muonBatch, ratePower = 0.07, 128, 0.4
	// Without normalisation the layers' changes add up, so the layers share plainRate. Each gets at most
	// maxPlainRate, or maxLargeRate in a network with largeNetwork parameters.
	plainRate, maxPlainRate, maxLargeRate, largeNetwork = 0.45, 0.05, 0.015, 1_000_000
	// Weight decay forgets the initial weights about decayCycles·√epochs times in a job.
	decayCycles, maxMuonDecay = 1.5, 0.3
	// The running statistics of batch normalisation span 1 ÷ statisticsSpans of a short job.
	statisticsSpans = 100
	// A batch grows beyond the usual one only while the job keeps minMuonSteps.
	largestMuonBatch, minMuonSteps = 512, 150
	muonMicroBatch                 = 32
)

// learned returns what the rules have stored about the job's network and images.
func (f File) learned() jobfacts.Facts {
	if f.origin == nil {
		return jobfacts.Facts{}
	}
	return f.origin.learned
}

// muonBatchFor returns the batch for some epochs. The batch and the number of steps grow alike.
func (f File) muonBatchFor(d Data, epochs int) int {
	seen, batch := float64(epochs)*float64(d.Train), 2*smallestBatch
	for 8*batch <= d.Train {
		efficient := batch < largestMuonBatch && seen >= float64(6*batch*batch)
		updateIsCostly := f.hasEffort() && batch < f.learned().MinBatch && seen >= float64(2*batch*minMuonSteps)
		if !efficient && !updateIsCostly {
			break
		}
		batch *= 2
	}
	return batch
}

// chooseRates chooses the batch, the optimizer's settings and the schedule.
func (f *draft) chooseRates() {
	switch d := f.data; {
	case f.hasEffort():
		f.chooseRatesFor(OriginEffort, d, f.levelEpochs(d))
	case f.module() != nil:
		choose(f, OriginData, "epochs", &f.Epochs, freshEpochs(d.Train/freshBatch))
		f.chooseRatesFor(OriginWeights, d, f.Epochs)
	default:
		f.chooseRatesFor(OriginModel, d, f.Epochs)
	}
}

// chooseRatesFor is chooseRates for a number of epochs.
func (f *draft) chooseRatesFor(from Origin, d Data, epochs int) {
	batch := f.muonBatchFor(d, epochs)
	f.chooseMuonBatch(from, batch)
	if !f.hasEffort() || f.chosen("batch") == OriginPlan {
		batch = max(1, f.Batch)
	}
	if f.chosen("epochs") == OriginPlan {
		epochs = f.Epochs
	}
	steps := float64(epochs) * float64(max(1, ceilDiv(d.Train, batch)))
	f.chooseUpdate(from, batch, float64(epochs), steps)

	choose(f, from, "schedule.type", &f.Schedule.Type, ScheduleLinear)
	warmup := steps / 10
	if f.learned().Normalised {
		warmup /= 2
		choose(f, from, "optimizer.batchnorm_momentum", &f.Optimizer.BatchNormMomentum, twoDigits(min(max(statisticsSpans/steps, 0.1), 0.5)))
	}
	if f.Schedule.WarmupEpochs == 0 && len(f.Stages) == 0 {
		actual := float64(f.Epochs) * float64(d.Train/max(1, f.Batch))
		choose(f, from, "schedule.warmup_steps", &f.Schedule.WarmupSteps, int(min(warmup, actual/4, 1000)))
	}

	s := DefaultsFor(f.Model, d)
	if s.Normalize == NormalizeAuto && s == plain {
		s.Normalize = NormalizeSet
	}
	choose(f, OriginModel, "model.init", &f.Init, s.Init)
	f.chooseNormalize(s)
}

// chooseMuonBatch chooses a batch, and its micro-batches.
func (f *draft) chooseMuonBatch(from Origin, batch int) {
	parts := MicroBatchesOf(batch, muonMicroBatch)
	if f.Gives("micro_batches") {
		batch = max(batch, fewExamples*f.MicroBatches)
	}
	choose(f, from, "batch", &f.Batch, batch)
	if !f.hasEffort() || f.Batch < parts*fewExamples {
		parts = MicroBatchesOf(f.Batch, muonMicroBatch)
	}
	choose(f, from, "micro_batches", &f.MicroBatches, max(parts, min(f.Wire.Unit, defaultMicroBatches)))
	if !f.LastBatch.Drop { // a step on a few examples would be as large as any other
		choose(f, from, "share_last", &f.LastBatch.Share, true)
	}
}

// chooseUpdate chooses the optimizer's settings. A job with an effort may name another optimizer.
func (f *draft) chooseUpdate(from Origin, batch int, epochs, steps float64) {
	o, facts := &f.Optimizer, f.learned()
	growth := fmath.Exp(ratePower * fmath.Log(float64(batch)/muonBatch))
	var rate, decay float64
	var momentum, clip float32
	switch {
	case o.adam() && facts.Normalised:
		rate = freshRate * growth
	case o.adaptive():
		rate = adamLR * growth
	case o.sgd():
		rate, momentum, decay, clip = freshSGDRate*growth, 0.9, 5e-4, 1
	case facts.Normalised:
		rate, momentum = muonRate*growth, 0.7
		decay = min(decayCycles*math.Sqrt(epochs)/(rate*steps), maxMuonDecay)
	default:
		limit := maxPlainRate
		if facts.Parameters >= largeNetwork {
			limit = maxLargeRate
		}
		rate, momentum = min(plainRate/float64(max(1, facts.Layers)), limit)*growth, 0.8
	}
	if o.canonical().Type == OptimizerAdamW {
		decay = adamWDecay
	}
	choose(f, from, "optimizer.lr", &o.LR, twoDigits(rate))
	choose(f, from, "optimizer.momentum", &o.Momentum, momentum)
	choose(f, from, "optimizer.nesterov", &o.Nesterov, o.Momentum != 0)
	choose(f, from, "optimizer.weight_decay", &o.WeightDecay, twoDigits(decay))
	choose(f, from, "optimizer.decay_biases", &o.DecayBiases, false)
	choose(f, from, "optimizer.clip_norm", &o.ClipNorm, clip)
}

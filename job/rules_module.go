package job

import (
	"cmp"
	"math"

	"convoy/internal/jobfacts"
	"convoy/internal/zoo"
)

// This file has the defaults of a network that was converted from a PyTorch module. No table describes
// such a network, so they follow from what weights.Load measures in it. docs/reference/studies.md has
// their results.
const (
	// A fresh network trains for about freshSteps, in at most maxFreshEpochs.
	freshSteps, maxFreshEpochs = 600, 30
	// Adam moves each weight by about the rate, so an output moves by the rate times its inputs.
	// Without normalisation, the widest layer's outputs may move by outputStep.
	freshRate, outputStep = 0.004, 2.0
	// All rates suit batches of freshBatch. freshSGDRate is for SGD with momentum.
	freshBatch, freshSGDRate = 64, 0.05
	// normalisedMicroBatch is the least number of examples that a batch normalisation should measure.
	normalisedMicroBatch = 16
)

// A module is what a job knows about the converted network that it has taken.
type module struct {
	jobfacts.ModuleConfig
	jobfacts.ModuleMeasures
}

// module returns nil for any other network.
func (f File) module() *module {
	if f.origin == nil {
		return nil
	}
	return f.origin.module
}

// fromScript reports whether the job stands for the training loop of a PyTorch script. Its keys then describe the
// script's optimizer and scheduler, and a setting that they lack is off, as in PyTorch.
func (f File) fromScript() bool { return f.module() != nil && f.module().Script }

// chooseModuleTraining chooses the defaults of a converted network.
func (f *draft) chooseModuleTraining() {
	d, examples := f.data, 4
	if network, _ := networkOf(f.Layers); hasBatchNorm(network) { // Check reports the error
		examples = normalisedMicroBatch
		if f.fromScript() {
			choose(f, OriginWeights, "pack_last", &f.LastBatch.Pack, true)
		}
	}
	batch := max(min(batchFor(d), 2*freshBatch), 2*normalisedMicroBatch, f.MicroBatches, f.weightedBatch(d))
	choose(f, OriginData, "batch", &f.Batch, batch)
	f.chooseMicroBatches(OriginWeights, examples)
	choose(f, OriginWeights, "checkpoint.keep", &f.Checkpoint.Keep, 1)
	if !f.fromScript() {
		f.chooseFresh(d)
		return
	}
	// The rate is meant for BCEWithLogitsLoss, which averages over the classes where Convoy's own loss sums.
	isConverted := f.module().Layers != nil
	if isConverted && f.lossOn(d) == LossBinary && d.Train > 0 && f.Teacher.From == "" {
		choose(f, OriginWeights, "criterion.reduction", &f.Criterion.Reduction, ReductionMean)
	}
}

// freshEpochs returns the length of a job whose epochs have some steps.
func freshEpochs(steps int) int {
	return min(max(freshSteps/max(1, steps), defaultEpochs), maxFreshEpochs)
}

// chooseFresh chooses how untrained weights learn.
func (f *draft) chooseFresh(d Data) {
	perEpoch := max(1, f.Recipe(d).Sequence().BatchesPerEpoch())
	choose(f, OriginData, "epochs", &f.Epochs, freshEpochs(perEpoch))
	choose(f, OriginWeights, "schedule.type", &f.Schedule.Type, ScheduleLinear)
	if f.Schedule.WarmupEpochs == 0 && len(f.Stages) == 0 {
		choose(f, OriginWeights, "schedule.warmup_steps", &f.Schedule.WarmupSteps, min(f.Epochs*perEpoch/5, freshSteps))
	}
	f.chooseOptimizer()
	rate := freshSGDRate
	if f.Optimizer.adam() {
		rate = min(freshRate, outputStep/float64(cmp.Or(f.module().FanIn, 1)))
	}
	choose(f, OriginWeights, "optimizer.lr", &f.Optimizer.LR, twoDigits(rate*math.Sqrt(float64(f.Batch)/freshBatch)))
}

// scales returns the zero value if the network is enough like a ResNet for its rates.
func (m *module) scales() zoo.Scales {
	if m.Features <= maxUsualFeatures && m.Sensitivity <= maxUsualSensitivity {
		return zoo.Scales{}
	}
	features := max(m.Features, usualFeatures) // they are measured at the job's own size
	return zoo.Scales{Features: features, SmallFeatures: features, Sensitivity: max(m.Sensitivity, usualSensitivity)}
}

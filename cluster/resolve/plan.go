package resolve

import (
	"fmt"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/job"
)

// This file finds the fastest settings for plan_for. It knows which larger batches reach the usual accuracy, and
// in how many epochs. An Estimate then compares them. The learning rates follow the batch by
// the rules of package job. docs/reference/studies.md has the experiments.
const (
	planCores = 4 // of each machine
	// worthwhile is the least speed-up that is worth another model, or more machines.
	worthwhile = 1.1

	largestPlannedBatch = 8192
	// A job with a larger batch keeps leastSteps. From scratch it keeps longSteps, unless it may
	// take more epochs.
	leastSteps, longSteps = 100, 600
	warmupShare           = 5 // of this many steps from scratch, one warms up
	// With Muon, a job needs about as many examples as with small batches, and extraSteps more steps. A
	// plan may round its epochs down to tolerated of that, which costs about as much as another seed.
	extraSteps, tolerated = 40, 0.88

	// A micro-batch has at least fewExamples, or normalisedExamples if batch normalisation
	// measures it. A worker's memory must hold it, so it does not grow beyond mostExamples.
	fewExamples, normalisedExamples, mostExamples = 4, 16, 32
	mostMicroBatches                              = 1024
)

// LargestTuningBatch returns the largest batch with which fine-tuning on this many examples needs no
// further epochs of all layers. Larger sets bear larger batches, and an epoch keeps eight steps.
func LargestTuningBatch(examples int) int {
	batch := largestPlannedBatch
	for batch > 1 && (batch*batch/20 > examples || 7*batch >= examples) {
		batch /= 2
	}
	return batch
}

// A candidate is a complete job.
type candidate struct {
	file   job.File
	recipe job.Recipe
	Estimate
}

// candidateWith resolves a copy of r with a plan, which is a list of KEY=VALUE.
func (r Resolution) candidateWith(plan ...string) (c candidate, err error) {
	r.Facts.Plan, r.Facts.Network = plan, nil
	r.Facts.Pending |= jobfacts.NeedNetwork
	if err := r.Resolve(); err != nil {
		return c, err
	}
	c.file, c.recipe = r.File, r.Recipe
	c.Estimate, err = EstimateOf(c.recipe)
	return c, err
}

// A planSearch has the job without a plan, and the one that is fastest on the planned machines. They
// are the same if no other job beats the usual one, whether that runs on one machine or on all.
type planSearch struct{ usual, best candidate }

// searchPlan gathers the settings with which the machines of plan_for are fastest.
func (r *Resolution) searchPlan() error {
	usual, err := r.candidateWith()
	if err != nil {
		return err
	}
	plan, best := r.fastestPlan(usual), usual
	if plan != nil {
		if best, err = r.candidateWith(plan...); err != nil {
			return err
		}
	}
	r.Facts.Plan = plan
	if r.plan == nil || plan != nil {
		r.plan = &planSearch{usual, best}
	}
	return nil
}

// fastestPlan returns nil if no plan saves enough time to justify a model that differs from the usual one.
func (r *Resolution) fastestPlan(usual candidate) (plan []string) {
	machines := r.File.PlanFor
	if machines == 1 {
		return nil
	}
	least := min(usual.seconds(1), usual.seconds(machines))
	for batch := usual.file.Batch; batch == usual.file.Batch || usual.bears(batch); batch *= 2 {
		larger := usual.withBatch(batch)
		c, err := r.candidateWith(larger...)
		if err != nil { // a typed key contradicts the batch, as a long warm-up may
			break
		}
		for _, v := range c.variants() {
			if seconds := v.seconds(machines); worthwhile*seconds <= least {
				plan, least = slices.Concat(larger, v.settings), seconds
			}
		}
	}
	return plan
}

// fineTunes reports whether the job has the learning rate of fine-tuning's defaults.
func (c candidate) fineTunes() bool {
	return c.file.Origin("optimizer.lr") == job.OriginWeights && !c.hasMuonRates()
}

// hasMuonRates reports whether the job trains from scratch with Muon, whose defaults follow the batch
// for every network.
func (c candidate) hasMuonRates() bool {
	return c.recipe.Optimizer.Type == job.OptimizerMuon && (c.file.Weights.From == "" || c.file.Weights.Partial)
}

// keepsBatch returns why a plan cannot change the batch, or "".
func (c candidate) keepsBatch() string {
	for _, key := range []string{"batch", "optimizer.lr", "stages"} {
		if c.file.Gives(key) {
			return "the job sets " + key
		}
	}
	rates := job.DefaultsFor(c.file.Model, c.recipe.Data)
	switch {
	case c.recipe.Local():
		return "the job has local steps"
	case c.hasMuonRates():
	case !c.fineTunes() && (c.file.Origin("optimizer.lr") != job.OriginModel || rates.Rate(1) == rates.Rate(largestPlannedBatch)):
		return "no learning rates are known for other batches of this model and optimizer, as they are with --effort"
	}
	return ""
}

// bears reports whether the usual job c may take a larger batch.
func (c candidate) bears(batch int) bool {
	if c.keepsBatch() != "" || batch > largestPlannedBatch {
		return false
	}
	fixed := c.file.Gives("epochs")
	switch _, steps := c.length(batch); {
	case c.fineTunes():
		return batch <= LargestTuningBatch(c.recipe.Data.Train) && (!fixed || steps >= leastSteps)
	case fixed && c.hasMuonRates():
		return c.muonEpochs(batch) == c.file.Epochs
	case fixed:
		return steps >= longSteps
	default:
		return steps >= leastSteps && batch <= c.recipe.Data.Train/8
	}
}

// length returns the epochs and steps of the usual job c with a larger batch. With SGD from scratch, the
// epochs grow with the square root of the batch.
func (c candidate) length(batch int) (epochs, steps int) {
	seq := c.recipe.Sequence()
	switch {
	case c.fineTunes(), c.file.Gives("epochs"):
	case c.hasMuonRates():
		seq.Epochs = c.muonEpochs(batch)
	default:
		seq.Epochs = int(math.Ceil(float64(seq.Epochs) * math.Sqrt(float64(batch/seq.Batch))))
	}
	seq.Batch = batch
	return seq.Epochs, seq.Epochs * seq.BatchesPerEpoch()
}

// muonEpochs returns the epochs in which the usual job c reaches its accuracy with a larger batch.
func (c candidate) muonEpochs(batch int) int {
	needed := float64(c.file.Epochs) + float64(extraSteps*(batch-c.file.Batch))/float64(c.recipe.Data.Train)
	return max(c.file.Epochs, int(math.Ceil(tolerated*needed)))
}

// withBatch returns the settings that give the usual job c a batch.
func (c candidate) withBatch(batch int) []string {
	if batch == c.file.Batch {
		return nil
	}
	settings := []string{
		fmt.Sprint("batch=", batch),
		fmt.Sprint("micro_batches=", max(job.MicroBatchesOf(batch, c.leastExamples()), batch/mostExamples, c.file.MicroBatches)),
	}
	if epochs, steps := c.length(batch); !c.fineTunes() {
		settings = append(settings, fmt.Sprint("epochs=", epochs))
		if !c.file.Gives("schedule.warmup_epochs") && !c.hasMuonRates() {
			settings = append(settings, fmt.Sprint("schedule.warmup_steps=", steps/warmupShare))
		}
	}
	return settings
}

func (c candidate) leastExamples() int {
	if slices.ContainsFunc(c.layout, gradient.Tensor.OfBatches) {
		return normalisedExamples
	}
	return fewExamples
}

// A variant has further settings, which cost no accuracy.
type variant struct {
	settings []string
	Estimate
}

// variants returns the job itself, and with micro-batches that the planned machines share better,
// and each of them with rounded gradients.
func (c candidate) variants() (all []variant) {
	f, unit := c.file, c.recipe.Unit()
	all = []variant{{nil, c.Estimate}}
	n := f.MicroBatches
	for n < mostMicroBatches && 2*n*c.leastExamples() <= f.Batch && job.Uneven(n/unit, f.PlanFor) != "" {
		n *= 2
	}
	if n > f.MicroBatches && !f.Gives("micro_batches") {
		all = append(all, variant{[]string{fmt.Sprint("micro_batches=", n)}, c.Estimate})
		all[1].units = n / unit
	}
	if f.Gives("wire.format") {
		return all
	}
	for _, v := range all {
		v.settings, v.rounded = append(v.settings, "wire.format="+job.WireBFloat16), true
		all = append(all, v)
	}
	return all
}

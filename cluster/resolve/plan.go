package resolve

import (
	"fmt"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/job"
)

// This file implements the job key plan_for, which tunes a job's settings for a
// given number of hosts. The search knows which larger batches still reach the
// baseline's accuracy, and in how many epochs. It then compares their estimated
// times (estimate.go). The rules of package job scale the learning rates with
// the batch. docs/reference/studies.md has the experiments.
const (
	// assumedCoresPerMachine is the number of cores that plan_for assumes for each host. It is fixed, so that
	// the chosen settings do not depend on the host that resolves the job.
	assumedCoresPerMachine = 4
	// minSpeedup is the smallest speed-up that justifies more hosts, or settings that change the trained model.
	minSpeedup = 1.1

	// maxPlannedBatch is the largest batch size that is tried when the job key
	// plan_for tunes a job for several hosts.
	maxPlannedBatch = 8192
	// minPlannedSteps is the number of training steps that a job must keep when plan_for enlarges its batch.
	// With too few updates, the job would lose accuracy.
	minPlannedSteps = 100
	// minStepsFromScratch replaces minPlannedSteps for a job that trains from scratch for a fixed number of
	// epochs, and so cannot make up for a larger batch with more epochs.
	minStepsFromScratch = 600
	// totalToWarmupStepsRatio sets the learning rate warm-up of a job that trains from scratch with an enlarged
	// batch: the first fifth of its steps.
	totalToWarmupStepsRatio = 5

	// muonExtraSteps models large batches with the Muon optimizer: a job needs about as many examples as with
	// small batches, plus this many steps.
	muonExtraSteps = 40
	// minMuonEpochFraction is the fraction of the epochs predicted for Muon to which plan_for may round down.
	// That costs about as much accuracy as the variation between seeds.
	minMuonEpochFraction = 0.88

	// minMicroBatchSize is the smallest micro-batch, in examples, when a job is tuned for several hosts.
	minMicroBatchSize = 4
	// minBatchNormMicroBatchSize replaces minMicroBatchSize for a network with batch normalisation, which
	// estimates its statistics from each micro-batch.
	minBatchNormMicroBatchSize = 16
	// maxMicroBatchSize limits how far micro-batches grow with the batch, because each must fit into a
	// worker's memory.
	maxMicroBatchSize = 32
	// maxMicroBatches limits how far plan_for splits a step to balance it among the hosts.
	maxMicroBatches = 1024
)

// MaxFineTuningBatchSize returns the largest batch size at which fine-tuning on this many examples needs no extra
// epochs. The limit grows with the square root of the dataset's size, and an epoch keeps at least eight steps.
func MaxFineTuningBatchSize(numExamples int) int {
	batch := maxPlannedBatch
	for batch > 1 && (batch*batch/20 > numExamples || 7*batch >= numExamples) {
		batch /= 2
	}
	return batch
}

// A planCandidate is a completely resolved job with one choice of settings, and the estimate of its time.
type planCandidate struct {
	file   job.File
	recipe job.Recipe
	JobTimeEstimate
}

// candidateWith resolves a copy of r with the given KEY=VALUE settings, and estimates the resulting job's time.
func (r Resolution) candidateWith(plan ...string) (c planCandidate, err error) {
	r.Facts.Plan, r.Facts.Network = plan, nil
	r.Facts.Pending |= jobfacts.NeedNetwork
	if err := r.Resolve(); err != nil {
		return c, err
	}
	c.file, c.recipe = r.File, r.Recipe
	c.JobTimeEstimate, err = EstimateJobTime(c.recipe)
	return c, err
}

// A planSearch is the result of tuning a job for plan_for: the job with its default settings, and the fastest
// job on the planned hosts. The two are equal if no other settings beat the defaults on one host or on all.
type planSearch struct{ baseline, fastest planCandidate }

// searchPlan is the Gatherer that finds the settings with which the job is fastest on plan_for's hosts.
func (r *Resolution) searchPlan() error {
	baseline, err := r.candidateWith()
	if err != nil {
		return err
	}
	plan, best := r.fastestPlan(baseline), baseline
	if plan != nil {
		if best, err = r.candidateWith(plan...); err != nil {
			return err
		}
	}
	r.Facts.Plan = plan
	if r.planSearchResult == nil || plan != nil {
		r.planSearchResult = &planSearch{baseline, best}
	}
	return nil
}

// fastestPlan tries doubling batch sizes, and returns the fastest settings as KEY=VALUE strings. It returns nil
// if no settings save enough time to justify a model that differs from the baseline's.
func (r *Resolution) fastestPlan(baseline planCandidate) (plan []string) {
	machines := r.File.PlanFor
	if machines == 1 {
		return nil
	}
	bestSeconds := min(baseline.totalSeconds(1), baseline.totalSeconds(machines))
	for batch := baseline.file.Batch; batch == baseline.file.Batch || baseline.toleratesBatch(batch); batch *= 2 {
		larger := baseline.settingsForBatch(batch)
		c, err := r.candidateWith(larger...)
		if err != nil { // a key in the job file conflicts with this batch size, as a long warm-up can
			break
		}
		for _, v := range c.variants() {
			if seconds := v.totalSeconds(machines); minSpeedup*seconds <= bestSeconds {
				plan, bestSeconds = slices.Concat(larger, v.settings), seconds
			}
		}
	}
	return plan
}

// isFineTuning reports whether the job uses the default learning rate for fine-tuning pretrained weights.
func (c planCandidate) isFineTuning() bool {
	return c.file.Origin("optimizer.lr") == job.OriginWeights && !c.usesMuonDefaults()
}

// usesMuonDefaults reports whether the job trains from scratch with the Muon optimizer. Muon's default learning
// rates scale with the batch size for every network.
func (c planCandidate) usesMuonDefaults() bool {
	return c.recipe.Optimizer.Type == job.OptimizerMuon && (c.file.Weights.From == "" || c.file.Weights.Partial)
}

// fixedBatchReason explains why plan_for must not change the job's batch size. It returns "" if it may.
func (c planCandidate) fixedBatchReason() string {
	for _, key := range []string{"batch", "optimizer.lr", "stages"} {
		if c.file.Gives(key) {
			return "the job sets " + key
		}
	}
	rates := job.DefaultsFor(c.file.Model, c.recipe.Data)
	switch {
	case c.recipe.Local():
		return "the job has local steps"
	case c.usesMuonDefaults():
	case !c.isFineTuning() && (c.file.Origin("optimizer.lr") != job.OriginModel || rates.Rate(1) == rates.Rate(maxPlannedBatch)):
		return "no learning rates are known for other batches of this model and optimizer, as they are with --effort"
	}
	return ""
}

// toleratesBatch reports whether the baseline job c is expected to keep its accuracy with a larger batch size.
func (c planCandidate) toleratesBatch(batch int) bool {
	if c.fixedBatchReason() != "" || batch > maxPlannedBatch {
		return false
	}
	fixed := c.file.Gives("epochs")
	switch _, steps := c.trainingLength(batch); {
	case c.isFineTuning():
		return batch <= MaxFineTuningBatchSize(c.recipe.Data.Train) && (!fixed || steps >= minPlannedSteps)
	case fixed && c.usesMuonDefaults():
		return c.muonEpochs(batch) == c.file.Epochs
	case fixed:
		return steps >= minStepsFromScratch
	default:
		return steps >= minPlannedSteps && batch <= c.recipe.Data.Train/8
	}
}

// trainingLength returns the epochs and steps that the baseline job c needs with a larger batch size. For SGD
// from scratch, the epochs grow with the square root of the batch size.
func (c planCandidate) trainingLength(batch int) (epochs, steps int) {
	seq := c.recipe.Sequence()
	switch {
	case c.isFineTuning(), c.file.Gives("epochs"):
	case c.usesMuonDefaults():
		seq.Epochs = c.muonEpochs(batch)
	default:
		seq.Epochs = int(math.Ceil(float64(seq.Epochs) * math.Sqrt(float64(batch/seq.Batch))))
	}
	seq.Batch = batch
	return seq.Epochs, seq.Epochs * seq.BatchesPerEpoch()
}

// muonEpochs returns the epochs that the baseline job c needs with the Muon optimizer to keep its accuracy at
// a larger batch size.
func (c planCandidate) muonEpochs(batch int) int {
	needed := float64(c.file.Epochs) + float64(muonExtraSteps*(batch-c.file.Batch))/float64(c.recipe.Data.Train)
	return max(c.file.Epochs, int(math.Ceil(minMuonEpochFraction*needed)))
}

// settingsForBatch returns the KEY=VALUE settings that adapt the baseline job c to a batch size: the batch, the
// micro-batches and, unless the job fine-tunes, the epochs and the warm-up.
func (c planCandidate) settingsForBatch(batch int) []string {
	if batch == c.file.Batch {
		return nil
	}
	settings := []string{
		fmt.Sprint("batch=", batch),
		fmt.Sprint("micro_batches=", max(job.MicroBatchesOf(batch, c.minExamplesPerMicroBatch()), batch/maxMicroBatchSize, c.file.MicroBatches)),
	}
	if epochs, steps := c.trainingLength(batch); !c.isFineTuning() {
		settings = append(settings, fmt.Sprint("epochs=", epochs))
		if !c.file.Gives("schedule.warmup_epochs") && !c.usesMuonDefaults() {
			settings = append(settings, fmt.Sprint("schedule.warmup_steps=", steps/totalToWarmupStepsRatio))
		}
	}
	return settings
}

func (c planCandidate) minExamplesPerMicroBatch() int {
	if slices.ContainsFunc(c.lastStageLayout, gradient.Tensor.OfBatches) {
		return minBatchNormMicroBatchSize
	}
	return minMicroBatchSize
}

// A planVariant is a candidate job with additional settings that can save time and cost no accuracy.
type planVariant struct {
	settings []string
	JobTimeEstimate
}

// variants returns the job unchanged, and with more micro-batches if those divide more evenly among the planned
// hosts. Unless the job sets its wire format, it also returns each of these with bfloat16 gradients.
func (c planCandidate) variants() (all []planVariant) {
	f, unit := c.file, c.recipe.Unit()
	all = []planVariant{{nil, c.JobTimeEstimate}}
	n := f.MicroBatches
	for n < maxMicroBatches && 2*n*c.minExamplesPerMicroBatch() <= f.Batch && job.Uneven(n/unit, f.PlanFor) != "" {
		n *= 2
	}
	if n > f.MicroBatches && !f.Gives("micro_batches") {
		all = append(all, planVariant{[]string{fmt.Sprint("micro_batches=", n)}, c.JobTimeEstimate})
		all[1].maxWorkersPerStep = n / unit
	}
	if f.Gives("wire.format") {
		return all
	}
	for _, v := range all {
		v.settings, v.usesBFloat16 = append(v.settings, "wire.format="+job.WireBFloat16), true
		all = append(all, v)
	}
	return all
}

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
	// minWorthwhileSpeedup is the smallest speed-up that justifies more hosts, or settings that change the
	// trained model.
	minWorthwhileSpeedup = 1.1
	// minSpeedupToSuggestLowRank is the smallest speed-up for which a note suggests low-rank gradients that the
	// plan does not choose by itself.
	minSpeedupToSuggestLowRank = 1.15

	// maxTunedBatchSize is the largest batch size that is tried when the job key
	// plan_for tunes a job for several hosts.
	maxTunedBatchSize = 8192
	// minStepsAfterBatchGrowth is the number of training steps that a job must keep when plan_for enlarges
	// its batch. With too few updates, the job would lose accuracy.
	minStepsAfterBatchGrowth = 100
	// minStepsFromScratchFixedEpochs replaces minStepsAfterBatchGrowth for a job that trains from scratch for
	// a fixed number of epochs, and so cannot make up for a larger batch with more epochs.
	minStepsFromScratchFixedEpochs = 600
	// totalToWarmupStepsRatio sets the learning rate warm-up of a job that trains from scratch with an enlarged
	// batch: the first fifth of its steps.
	totalToWarmupStepsRatio = 5

	// muonLargeBatchExtraSteps models large batches with the Muon optimizer: a job needs about as many
	// examples as with small batches, plus this many steps.
	muonLargeBatchExtraSteps = 40
	// muonEpochRoundDownFactor is the fraction of the epochs predicted for Muon to which plan_for may round
	// down. That costs about as much accuracy as the variation between seeds.
	muonEpochRoundDownFactor = 0.88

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
	batch := maxTunedBatchSize
	for batch > 1 && (batch*batch/20 > numExamples || 7*batch >= numExamples) {
		batch /= 2
	}
	return batch
}

// A tuningCandidate is a completely resolved job with one choice of settings, and the estimate of its time.
type tuningCandidate struct {
	jobFile job.File
	recipe  job.Recipe
	JobTimeEstimate
}

// candidateWithSettings resolves a copy of r with the given KEY=VALUE settings, and estimates the resulting
// job's time.
func (r Resolution) candidateWithSettings(settings ...string) (c tuningCandidate, err error) {
	r.Facts.Plan, r.Facts.Network = settings, nil
	r.userJobFile.MaxSteps = 0 // a trial gets the plan of the whole job
	r.Facts.Pending |= jobfacts.NeedNetwork
	if err := r.Resolve(); err != nil {
		return c, err
	}
	c.jobFile, c.recipe = r.File, r.Recipe
	c.JobTimeEstimate, err = EstimateJobTime(c.recipe)
	return c, err
}

// A tuningResult is the result of tuning a job for plan_for: the job with its default settings, and the
// fastest job on the planned hosts. The two are equal if no other settings beat the defaults on one host or
// on all.
type tuningResult struct {
	baseline, fastest tuningCandidate
	// unusedLowRankSpeedup is how many times as fast as fastest a plan with low-rank gradients would be. It is 0
	// if the job has them already or is not offered them.
	unusedLowRankSpeedup float64
}

// tuneForMachineCount is the Gatherer that finds the settings with which the job is fastest on
// plan_for's hosts.
func (r *Resolution) tuneForMachineCount() error {
	baseline, err := r.candidateWithSettings()
	if err != nil {
		return err
	}
	plan, seconds := r.fastestSettings(baseline)
	var unusedLowRankSpeedup float64
	if baseline.isOfferedLowRank() {
		lowRankPlan, lowRankSeconds := r.fastestSettings(baseline, fmt.Sprint("low_rank=", job.RecommendedLowRank))
		// Only the model auto gets low-rank gradients unasked. The plans of other jobs must keep their released digests.
		if speedup := seconds / lowRankSeconds; r.Facts.Choice != nil && speedup >= minWorthwhileSpeedup {
			plan = lowRankPlan
		} else {
			unusedLowRankSpeedup = speedup
		}
	}
	best := baseline
	if plan != nil {
		if best, err = r.candidateWithSettings(plan...); err != nil {
			return err
		}
	}
	r.Facts.Plan = plan
	if r.tuningResult == nil || plan != nil {
		r.tuningResult = &tuningResult{baseline, best, unusedLowRankSpeedup}
	}
	return nil
}

// fastestSettings tries doubling batch sizes, each with the required settings. It returns the fastest settings
// as KEY=VALUE strings, and their estimated time. It returns nil and the baseline's time if no settings save
// enough time to justify a model that differs from the baseline's.
func (r *Resolution) fastestSettings(baseline tuningCandidate, required ...string) (plan []string, bestSeconds float64) {
	machines := r.File.PlanFor
	bestSeconds = min(baseline.totalSeconds(1), baseline.totalSeconds(machines))
	if machines == 1 {
		return nil, bestSeconds
	}
	for batch := baseline.jobFile.Batch; batch == baseline.jobFile.Batch || baseline.keepsAccuracyAtBatchSize(batch); batch *= 2 {
		larger := append(baseline.settingsForBatch(batch), required...)
		c, err := r.candidateWithSettings(larger...)
		if err != nil { // the job conflicts with these settings, as a long warm-up can with a large batch
			break
		}
		for _, v := range c.microBatchAndBF16Variants() {
			if seconds := v.totalSeconds(machines); minWorthwhileSpeedup*seconds <= bestSeconds {
				plan, bestSeconds = slices.Concat(larger, v.extraSettings), seconds
			}
		}
	}
	return plan, bestSeconds
}

// isOfferedLowRank reports whether plan_for considers low-rank gradients for the baseline job c. It does so only for
// the fine-tuning of pretrained weights, and only if the job leaves the key low_rank open.
func (c tuningCandidate) isOfferedLowRank() bool {
	isPretrained := c.jobFile.Weights.From != "" && !c.jobFile.Weights.Partial
	return isPretrained && !c.jobFile.Gives("low_rank") && c.recipe.AllowsLowRank()
}

// isFineTuning reports whether the job uses the default learning rate for fine-tuning pretrained weights.
func (c tuningCandidate) isFineTuning() bool {
	return c.jobFile.Origin("optimizer.lr") == job.OriginWeights && !c.trainsFromScratchWithMuon()
}

// trainsFromScratchWithMuon reports whether the job trains from scratch with the Muon optimizer. Muon's
// default learning rates scale with the batch size for every network.
func (c tuningCandidate) trainsFromScratchWithMuon() bool {
	return c.recipe.Optimizer.Type == job.OptimizerMuon && (c.jobFile.Weights.From == "" || c.jobFile.Weights.Partial)
}

// whyBatchSizeIsFixed explains why plan_for must not change the job's batch size. It returns "" if it may.
func (c tuningCandidate) whyBatchSizeIsFixed() string {
	for _, key := range []string{"batch", "optimizer.lr", "stages"} {
		if c.jobFile.Gives(key) {
			return "the job sets " + key
		}
	}
	rates := job.DefaultsFor(c.jobFile.Model, c.recipe.Data)
	switch {
	case c.recipe.Local():
		return "the job has local steps"
	case c.trainsFromScratchWithMuon():
	case !c.isFineTuning() && (c.jobFile.Origin("optimizer.lr") != job.OriginModel || rates.Rate(1) == rates.Rate(maxTunedBatchSize)):
		return "no learning rates are known for other batches of this model and optimizer, as they are with --effort"
	}
	return ""
}

// keepsAccuracyAtBatchSize reports whether the baseline job c is expected to keep its accuracy with a larger
// batch size.
func (c tuningCandidate) keepsAccuracyAtBatchSize(batch int) bool {
	if c.whyBatchSizeIsFixed() != "" || batch > maxTunedBatchSize {
		return false
	}
	fixed := c.jobFile.Gives("epochs")
	switch _, steps := c.trainingLengthForBatch(batch); {
	case c.isFineTuning():
		return batch <= MaxFineTuningBatchSize(c.recipe.Data.Train) && (!fixed || steps >= minStepsAfterBatchGrowth)
	case fixed && c.trainsFromScratchWithMuon():
		return c.muonEpochsForBatch(batch) == c.jobFile.Epochs
	case fixed:
		return steps >= minStepsFromScratchFixedEpochs
	default:
		return steps >= minStepsAfterBatchGrowth && batch <= c.recipe.Data.Train/8
	}
}

// trainingLengthForBatch returns the epochs and steps that the baseline job c needs with a larger batch size.
// For SGD from scratch, the epochs grow with the square root of the batch size.
func (c tuningCandidate) trainingLengthForBatch(batch int) (epochs, steps int) {
	seq := c.recipe.Sequence()
	switch {
	case c.isFineTuning(), c.jobFile.Gives("epochs"):
	case c.trainsFromScratchWithMuon():
		seq.Epochs = c.muonEpochsForBatch(batch)
	default:
		seq.Epochs = int(math.Ceil(float64(seq.Epochs) * math.Sqrt(float64(batch/seq.Batch))))
	}
	seq.Batch = batch
	return seq.Epochs, seq.Epochs * seq.BatchesPerEpoch()
}

// muonEpochsForBatch returns the epochs that the baseline job c needs with the Muon optimizer to keep its
// accuracy at a larger batch size.
func (c tuningCandidate) muonEpochsForBatch(batch int) int {
	needed := float64(c.jobFile.Epochs) + float64(muonLargeBatchExtraSteps*(batch-c.jobFile.Batch))/float64(c.recipe.Data.Train)
	return max(c.jobFile.Epochs, int(math.Ceil(muonEpochRoundDownFactor*needed)))
}

// settingsForBatch returns the KEY=VALUE settings that adapt the baseline job c to a batch size: the batch, the
// micro-batches and, unless the job fine-tunes, the epochs and the warm-up.
func (c tuningCandidate) settingsForBatch(batch int) []string {
	if batch == c.jobFile.Batch {
		return nil
	}
	settings := []string{
		fmt.Sprint("batch=", batch),
		fmt.Sprint("micro_batches=", max(job.MicroBatchesOf(batch, c.minExamplesPerMicroBatch()), batch/maxMicroBatchSize, c.jobFile.MicroBatches)),
	}
	if epochs, steps := c.trainingLengthForBatch(batch); !c.isFineTuning() {
		settings = append(settings, fmt.Sprint("epochs=", epochs))
		if !c.jobFile.Gives("schedule.warmup_epochs") && !c.trainsFromScratchWithMuon() {
			settings = append(settings, fmt.Sprint("schedule.warmup_steps=", steps/totalToWarmupStepsRatio))
		}
	}
	return settings
}

func (c tuningCandidate) minExamplesPerMicroBatch() int {
	if slices.ContainsFunc(c.lastStageParamTensors, gradient.Tensor.OfBatches) {
		return minBatchNormMicroBatchSize
	}
	return minMicroBatchSize
}

// A tuningVariant is a candidate job with additional settings that can save time and cost no accuracy.
type tuningVariant struct {
	extraSettings []string
	JobTimeEstimate
}

// microBatchAndBF16Variants returns the job unchanged, and with more micro-batches if those divide more
// evenly among the planned hosts. Unless the job sets its wire format, it also returns each of these with
// bfloat16 gradients. A job with low-rank gradients gets only those: such a job is meant for slower links than
// the estimate assumes, and rounding its short gradient costs little.
func (c tuningCandidate) microBatchAndBF16Variants() (all []tuningVariant) {
	f, unit := c.jobFile, c.recipe.Unit()
	all = []tuningVariant{{nil, c.JobTimeEstimate}}
	n := f.MicroBatches
	for n < maxMicroBatches && 2*n*c.minExamplesPerMicroBatch() <= f.Batch && job.Uneven(n/unit, f.PlanFor) != "" {
		n *= 2
	}
	if n > f.MicroBatches && !f.Gives("micro_batches") {
		all = append(all, tuningVariant{[]string{fmt.Sprint("micro_batches=", n)}, c.JobTimeEstimate})
		all[1].maxWorkersPerStep = n / unit
	}
	if f.Gives("wire.format") {
		return all
	}
	var inBF16 []tuningVariant
	for _, v := range all {
		v.extraSettings, v.sendsGradientsAsBF16 = append(v.extraSettings, "wire.format="+job.WireBFloat16), true
		inBF16 = append(inBF16, v)
	}
	if c.recipe.LowRank > 0 {
		return inBF16
	}
	return append(all, inBF16...)
}

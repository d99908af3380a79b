package steptime

import "convoy/job"

// Cost is the work of one training stage, in multiply-adds. Other work is
// converted to the multiply-adds that would take equally long. Package resolve
// computes these costs.
type Cost struct {
	Training, Evaluation Pass
	// Update is the work of one optimizer step and its messages, in equivalent
	// multiply-adds.
	Update float64
	// Extraction counts the multiply-adds of the feature extraction that the
	// workers share before the training stage's first step.
	Extraction float64
	// Teacher counts the multiply-adds of computing the teacher network's
	// logits for all training examples. It is 0 except in the first training
	// stage.
	Teacher float64
}

// Pass is the work, in multiply-adds, of training on or evaluating one example.
type Pass struct {
	// Always counts the multiply-adds for one example that no feature cache can
	// save.
	Always float64
	// Frozen counts the multiply-adds for one example in the frozen layers. A
	// hit in the feature cache saves them.
	Frozen float64
	// CacheFillStage is the index of the training stage in which the feature
	// cache starts to collect the frozen layers' outputs.
	CacheFillStage int
	// Shared is true if a cluster-wide feature extraction fills the feature
	// cache before the training stage starts.
	Shared bool
}

// Stages returns the training stages of a job in order. A job without explicit stages has one.
func Stages(r job.Recipe) []job.StageSpan {
	all := []job.StageSpan{r.StageAt(0)}
	for len(all) < len(r.Stages) {
		all = append(all, r.StageAt(StepOf(r.Sequence(), all[len(all)-1].End)))
	}
	return all
}

// StepOf converts trainingStep, which counts only training steps, to the job's
// step number, which also counts evaluations.
func StepOf(seq job.Sequence, trainingStep int) int {
	per := seq.TrainingPerEpoch()
	return (trainingStep/per-seq.Before)*seq.PerEpoch() + trainingStep%per
}

package steptime

import "convoy/job"

// Cost is the work of one training stage, in multiply-adds. Other work is converted to the multiply-adds that
// would take equally long. resolve.Costs computes it.
type Cost struct {
	Training, Evaluation Pass
	Update               float64 // the work of one optimizer step
	Extraction           float64 // the work of extracting shared features before the stage's first step
	Teacher              float64 // the work of computing the teacher's logits; 0 except in the first stage
}

// Pass is the work, in multiply-adds, of training on or evaluating one example.
type Pass struct {
	Always         float64 // the work that no feature cache can save
	Frozen         float64 // the work in frozen layers, which a hit in the feature cache saves
	CacheFillStage int     // the index of the training stage in which the feature cache starts to fill
	Shared         bool    // a cluster-wide feature extraction fills the cache before the stage starts
}

// Stages returns the training stages of a job in order. A job without explicit stages has one.
func Stages(r job.Recipe) []job.StageSpan {
	all := []job.StageSpan{r.StageAt(0)}
	for len(all) < len(r.Stages) {
		all = append(all, r.StageAt(StepOf(r.Sequence(), all[len(all)-1].End)))
	}
	return all
}

// StepOf converts n, which counts only training steps, to the job's step number, which also counts evaluations.
func StepOf(seq job.Sequence, n int) int {
	per := seq.TrainingPerEpoch()
	return (n/per-seq.Before)*seq.PerEpoch() + n%per
}

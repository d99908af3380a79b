package steptime

import "convoy/job"

// StageCost is the work of one training stage, in multiply-adds. Other work is
// converted to the multiply-adds that would take equally long. Package resolve
// computes these costs.
type StageCost struct {
	PerTrainingExample, PerEvaluationExample ExampleCost
	// OptimizerAndMessageMACsPerStep is the work of one optimizer step and its messages, in equivalent
	// multiply-adds.
	OptimizerAndMessageMACsPerStep float64
	// FeatureExtractionMACs counts the multiply-adds of the feature extraction that the
	// workers share before the training stage's first step.
	FeatureExtractionMACs float64
	// TeacherLogitPassMACs counts the multiply-adds of computing the teacher network's
	// logits for all training examples. It is 0 except in the first training
	// stage.
	TeacherLogitPassMACs float64
}

// ExampleCost is the work, in multiply-adds, of training on or evaluating one example.
type ExampleCost struct {
	// UncacheableMACs counts the multiply-adds for one example that no feature cache can
	// save.
	UncacheableMACs float64
	// FrozenLayerMACs counts the multiply-adds for one example in the frozen layers. A
	// hit in the feature cache saves them.
	FrozenLayerMACs float64
	// FeatureCacheFillStageIndex is the index of the training stage in which the feature
	// cache starts to collect the frozen layers' outputs.
	FeatureCacheFillStageIndex int
	// IsFeatureCachePrefilled is true if a cluster-wide feature extraction fills the feature
	// cache before the training stage starts.
	IsFeatureCachePrefilled bool
}

// TrainingStages returns the training stages of a job in order. A job without explicit stages has one.
func TrainingStages(r job.Recipe) []job.StageSpan {
	all := []job.StageSpan{r.StageAt(0)}
	for len(all) < len(r.Stages) {
		all = append(all, r.StageAt(TrainingStepToJobStep(r.Sequence(), all[len(all)-1].End)))
	}
	return all
}

// TrainingStepToJobStep converts trainingStep, which counts only training steps, to the job's
// step number, which also counts evaluations.
func TrainingStepToJobStep(seq job.Sequence, trainingStep int) int {
	per := seq.TrainingPerEpoch()
	return (trainingStep/per-seq.Before)*seq.PerEpoch() + trainingStep%per
}

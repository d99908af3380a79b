package ledger

import (
	"slices"

	"convoy/internal/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/job"
)

// A stepKind groups the steps that are assumed to compute equally many multiply-adds per second.
type stepKind struct {
	stageIndex   int
	isEvaluation bool
	// isFeatureCacheWarm is true if the feature cache already holds the frozen layers'
	// outputs for the steps' examples.
	isFeatureCacheWarm bool
}

// A workload is the number of multiply-adds in one or more steps of the same kind.
type workload struct {
	stepKind
	macs float64
}

// A jobMACModel predicts the work of a job's steps in multiply-adds, allowing for frozen layers and the
// feature cache. Like job.StageSpan, it counts training steps and epochs from the start of the complete
// training, including any earlier job that this one continues.
type jobMACModel struct {
	recipe                job.Recipe
	stepSequence          job.Sequence
	trainingStepsPerEpoch int
	stages                []job.StageSpan
	costsByStage          []steptime.StageCost
	// numFeatureCaches is the number of separate feature caches among the job's
	// workers. Each cache sees only its own worker's examples.
	numFeatureCaches int
	// featureCachesLastEmptyStep is the training step at whose start the workers'
	// feature caches were last empty.
	featureCachesLastEmptyStep int
}

func newJobMACModel(r job.Recipe, costs []steptime.StageCost) jobMACModel {
	seq := r.Sequence()
	m := jobMACModel{recipe: r, stepSequence: seq, trainingStepsPerEpoch: seq.TrainingPerEpoch(), stages: steptime.TrainingStages(r), costsByStage: costs, numFeatureCaches: 1}
	if len(costs) == 0 { // without costs, assume that a backward pass takes as long as two forward passes
		m.costsByStage = slices.Repeat([]steptime.StageCost{{PerTrainingExample: steptime.ExampleCost{UncacheableMACs: 3}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: 1}}}, len(m.stages))
	}
	return m
}

// stepWork returns the work of a step, including any feature extraction that the step waits for. The step
// must not be the job's final test.
func (m jobMACModel) stepWork(step int) workload {
	s, n := m.recipe.StageAt(step), m.stepSequence.TrainingBefore(step)
	if step := m.stepSequence.At(step); step.Evaluation {
		return m.evaluationWork(s, step.Epoch, step.Epoch+1)
	}
	l := m.trainingWork(s, n, n+1)
	if first := m.teacherAndFeaturePassWork(s); n == s.First && first.macs > 0 {
		return workload{first.stepKind, first.macs + l.macs}
	}
	return l
}

// teacherAndFeaturePassWork returns the work of computing teacher logits and frozen layers' features before
// the first step of a training stage.
func (m jobMACModel) teacherAndFeaturePassWork(s job.StageSpan) workload {
	return workload{stepKind{stageIndex: s.Index}, m.costsByStage[s.Index].TeacherLogitPassMACs + m.costsByStage[s.Index].FeatureExtractionMACs}
}

// teacherOrFeaturePassMACs returns the multiply-adds of one of the two passes over
// the dataset that precede a training stage: the teacher network's pass if
// isTeacherPass is true, and otherwise the feature extraction. The teacher's
// pass runs first, so for the feature extraction, precedingWork is the work of
// the teacher's pass.
func (m jobMACModel) teacherOrFeaturePassMACs(s job.StageSpan, isTeacherPass bool) (work, precedingWork float64) {
	c := m.costsByStage[s.Index]
	if isTeacherPass {
		return c.TeacherLogitPassMACs, 0
	}
	return c.FeatureExtractionMACs, c.TeacherLogitPassMACs
}

// remainingWorkloads returns the work of firstStep and all later steps. Epochs with equal work are merged
// into one entry, so the result stays short.
func (m jobMACModel) remainingWorkloads(firstStep int) (all []workload) {
	if firstStep >= m.stepSequence.Len() {
		return nil
	}
	for _, s := range m.stages {
		if s.First >= m.stepSequence.TrainingBefore(firstStep) {
			all = append(all, m.teacherAndFeaturePassWork(s))
		}
		for n := max(s.First, m.stepSequence.TrainingBefore(firstStep)); n < s.End; {
			end := s.End
			if m.costsByStage[s.Index].PerTrainingExample.FrozenLayerMACs > 0 && m.featureCacheMissRate(s, n) > 0 {
				end = min(end, (n/m.trainingStepsPerEpoch+1)*m.trainingStepsPerEpoch)
			}
			all, n = append(all, m.trainingWork(s, n, end)), end
		}
		// Evaluations form three groups: the first may fill the feature cache, and the last may use more
		// test-time augmentations than those in between.
		epoch, after := max(s.First/m.trainingStepsPerEpoch, m.stepSequence.Before+firstStep/m.stepSequence.PerEpoch()), s.End/m.trainingStepsPerEpoch
		for _, end := range []int{epoch + 1, after - 1, after} {
			if epoch < end && end <= after {
				all, epoch = append(all, m.evaluationWork(s, epoch, end)), end
			}
		}
	}
	if m.stepSequence.Val > 0 {
		last := len(m.stages) - 1
		pass, views := m.costsByStage[last].PerEvaluationExample, m.recipe.Views(m.stepSequence.ModelStep()).Len()
		if pass.IsFeatureCachePrefilled {
			pass.FrozenLayerMACs = 0
		}
		all = append(all, workload{stepKind{last, true, pass.IsFeatureCachePrefilled}, float64(m.stepSequence.Test*views) * (pass.UncacheableMACs + pass.FrozenLayerMACs)})
	}
	return all
}

// trainingWork returns the work of training steps [firstStep, endStep), which must have the same miss rate in
// the feature cache.
func (m jobMACModel) trainingWork(s job.StageSpan, firstStep, endStep int) workload {
	before := func(n int) int64 {
		return int64(n/m.trainingStepsPerEpoch)*int64(m.stepSequence.Trained()) + int64(m.stepSequence.First(n%m.trainingStepsPerEpoch))
	}
	examples := float64(before(endStep) - before(firstStep))
	c, missing, updates := m.costsByStage[s.Index], m.featureCacheMissRate(s, firstStep), endStep-firstStep
	if m.recipe.Local() { // in local SGD, each replica also runs its own optimizer for each batch
		_, batches := m.recipe.BatchesOf(job.StageSpan{First: firstStep, End: endStep})
		updates += batches * m.stepSequence.MicroBatches
	}
	each := c.PerTrainingExample.UncacheableMACs + float64(missing*c.PerTrainingExample.FrozenLayerMACs)
	return workload{stepKind{stageIndex: s.Index, isFeatureCacheWarm: missing == 0}, float64(examples*each) + float64(float64(updates)*c.OptimizerAndMessageMACsPerStep)}
}

// featureCacheMissRate returns the expected fraction of a training step's examples
// that miss their worker's feature cache. Each epoch gives an example to one
// random worker. With random flips, that worker caches only one of the
// example's two mirror images.
func (m jobMACModel) featureCacheMissRate(s job.StageSpan, trainingStep int) float64 {
	const negligible = 0.01
	pass := m.costsByStage[s.Index].PerTrainingExample
	if pass.IsFeatureCachePrefilled {
		return 0
	}
	since := m.featureCacheFillStartStep(pass)
	epochs := trainingStep/m.trainingStepsPerEpoch - since/m.trainingStepsPerEpoch
	if pass.FrozenLayerMACs == 0 || epochs <= 0 {
		return 1
	}
	hit := 1 / float64(m.numFeatureCaches)
	if s.Augmentation(m.recipe.Augment).Flip {
		hit /= 2
	}
	// the fraction of the first epoch during which the feature caches were
	// filling
	first := 1 - float64(since%m.trainingStepsPerEpoch)/float64(m.trainingStepsPerEpoch)
	if share := (1 - float64(first*hit)) * fmath.Power(1-hit, epochs-1); share > negligible {
		return share
	}
	return 0
}

// featureCacheFillStartStep returns the training step from which the feature caches have been collecting the
// features that p describes.
func (m jobMACModel) featureCacheFillStartStep(p steptime.ExampleCost) int {
	return max(m.stages[p.FeatureCacheFillStageIndex].First, m.featureCachesLastEmptyStep)
}

// evaluationWork returns the work of the evaluations after epochs [firstEpoch, endEpoch), which must all cost
// the same. A worker evaluates the same examples each time, so one evaluation fills its feature cache.
func (m jobMACModel) evaluationWork(s job.StageSpan, firstEpoch, endEpoch int) workload {
	pass, t := m.costsByStage[s.Index].PerEvaluationExample, steptime.TrainingStepToJobStep(m.stepSequence, (firstEpoch+1)*m.trainingStepsPerEpoch)-1
	views := m.recipe.Views(t)
	warm := pass.IsFeatureCachePrefilled
	if !warm && pass.FrozenLayerMACs > 0 {
		filledEarlier := firstEpoch > m.featureCacheFillStartStep(pass)/m.trainingStepsPerEpoch
		warm = filledEarlier && views == m.recipe.Views(t-m.stepSequence.PerEpoch())
	}
	each := pass.UncacheableMACs
	if !warm {
		each += pass.FrozenLayerMACs
	}
	return workload{stepKind{s.Index, true, warm}, float64(endEpoch-firstEpoch) * float64(m.stepSequence.At(t).Examples*views.Len()) * each}
}

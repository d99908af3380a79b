package pace

import (
	"slices"

	"convoy/cluster/steptime"
	"convoy/internal/numeric/fmath"
	"convoy/job"
)

// A stepKind groups the steps that are assumed to compute equally many multiply-adds per second.
type stepKind struct {
	stageIndex   int
	isEvaluation bool
	// isCacheWarm is true if the feature cache already holds the frozen layers'
	// outputs for the steps' examples.
	isCacheWarm bool
}

// A workload is the number of multiply-adds in one or more steps of the same kind.
type workload struct {
	stepKind
	macs float64
}

// A workModel predicts the work of a job's steps in multiply-adds, allowing for frozen layers and the feature
// cache. Like job.StageSpan, it counts training steps and epochs from the start of the complete training,
// including any earlier job that this one continues.
type workModel struct {
	recipe                job.Recipe
	stepSequence          job.Sequence
	trainingStepsPerEpoch int
	stages                []job.StageSpan
	costsByStage          []steptime.StageCost
	// numFeatureCaches is the number of separate feature caches among the job's
	// workers. Each cache sees only its own worker's examples.
	numFeatureCaches int
	// cachesEmptyAtStep is the training step at whose start the workers'
	// feature caches were last empty.
	cachesEmptyAtStep int
}

func newWorkModel(r job.Recipe, costs []steptime.StageCost) workModel {
	seq := r.Sequence()
	m := workModel{recipe: r, stepSequence: seq, trainingStepsPerEpoch: seq.TrainingPerEpoch(), stages: steptime.TrainingStages(r), costsByStage: costs, numFeatureCaches: 1}
	if len(costs) == 0 { // without costs, assume that a backward pass takes as long as two forward passes
		m.costsByStage = slices.Repeat([]steptime.StageCost{{Training: steptime.ExampleCost{UncacheableMACs: 3}, Evaluation: steptime.ExampleCost{UncacheableMACs: 1}}}, len(m.stages))
	}
	return m
}

// stepWork returns the work of step t, including any feature extraction that the step waits for. t must not
// be the job's final test.
func (m workModel) stepWork(t int) workload {
	s, n := m.recipe.StageAt(t), m.stepSequence.TrainingBefore(t)
	if step := m.stepSequence.At(t); step.Evaluation {
		return m.evaluationWork(s, step.Epoch, step.Epoch+1)
	}
	l := m.trainingWork(s, n, n+1)
	if first := m.extractionWork(s); n == s.First && first.macs > 0 {
		return workload{first.stepKind, first.macs + l.macs}
	}
	return l
}

// extractionWork returns the work of computing teacher logits and frozen layers' features before the first
// step of a training stage.
func (m workModel) extractionWork(s job.StageSpan) workload {
	return workload{stepKind{stageIndex: s.Index}, m.costsByStage[s.Index].TeacherMACs + m.costsByStage[s.Index].FeatureExtractionMACs}
}

// extractionPassWork returns the multiply-adds of one of the two passes over
// the dataset that precede a training stage: the teacher network's pass if
// isTeacherPass is true, and otherwise the feature extraction. The teacher's
// pass runs first, so for the feature extraction, precedingWork is the work of
// the teacher's pass.
func (m workModel) extractionPassWork(s job.StageSpan, isTeacherPass bool) (work, precedingWork float64) {
	c := m.costsByStage[s.Index]
	if isTeacherPass {
		return c.TeacherMACs, 0
	}
	return c.FeatureExtractionMACs, c.TeacherMACs
}

// workFromStep returns the work of step t and all later steps. Epochs with equal work are merged into one
// entry, so the result stays short.
func (m workModel) workFromStep(t int) (all []workload) {
	if t >= m.stepSequence.Len() {
		return nil
	}
	for _, s := range m.stages {
		if s.First >= m.stepSequence.TrainingBefore(t) {
			all = append(all, m.extractionWork(s))
		}
		for n := max(s.First, m.stepSequence.TrainingBefore(t)); n < s.End; {
			end := s.End
			if m.costsByStage[s.Index].Training.FrozenLayerMACs > 0 && m.cacheMissRate(s, n) > 0 {
				end = min(end, (n/m.trainingStepsPerEpoch+1)*m.trainingStepsPerEpoch)
			}
			all, n = append(all, m.trainingWork(s, n, end)), end
		}
		// Evaluations form three groups: the first may fill the feature cache, and the last may use more
		// test-time augmentations than those in between.
		epoch, after := max(s.First/m.trainingStepsPerEpoch, m.stepSequence.Before+t/m.stepSequence.PerEpoch()), s.End/m.trainingStepsPerEpoch
		for _, end := range []int{epoch + 1, after - 1, after} {
			if epoch < end && end <= after {
				all, epoch = append(all, m.evaluationWork(s, epoch, end)), end
			}
		}
	}
	if m.stepSequence.Val > 0 {
		last := len(m.stages) - 1
		pass, views := m.costsByStage[last].Evaluation, m.recipe.Views(m.stepSequence.ModelStep()).Len()
		if pass.IsCachePrefilled {
			pass.FrozenLayerMACs = 0
		}
		all = append(all, workload{stepKind{last, true, pass.IsCachePrefilled}, float64(m.stepSequence.Test*views) * (pass.UncacheableMACs + pass.FrozenLayerMACs)})
	}
	return all
}

// trainingWork returns the work of training steps [first, end), which must have the same miss rate in the
// feature cache.
func (m workModel) trainingWork(s job.StageSpan, first, end int) workload {
	before := func(n int) int64 {
		return int64(n/m.trainingStepsPerEpoch)*int64(m.stepSequence.Trained()) + int64(m.stepSequence.First(n%m.trainingStepsPerEpoch))
	}
	examples := float64(before(end) - before(first))
	c, missing, updates := m.costsByStage[s.Index], m.cacheMissRate(s, first), end-first
	if m.recipe.Local() { // in local SGD, each replica also runs its own optimizer for each batch
		_, batches := m.recipe.BatchesOf(job.StageSpan{First: first, End: end})
		updates += batches * m.stepSequence.MicroBatches
	}
	each := c.Training.UncacheableMACs + float64(missing*c.Training.FrozenLayerMACs)
	return workload{stepKind{stageIndex: s.Index, isCacheWarm: missing == 0}, float64(examples*each) + float64(float64(updates)*c.UpdateMACs)}
}

// cacheMissRate returns the expected fraction of a training step's examples
// that miss their worker's feature cache. Each epoch gives an example to one
// random worker. With random flips, that worker caches only one of the
// example's two mirror images.
func (m workModel) cacheMissRate(s job.StageSpan, trainingStep int) float64 {
	const negligible = 0.01
	pass := m.costsByStage[s.Index].Training
	if pass.IsCachePrefilled {
		return 0
	}
	since := m.cacheFillStartStep(pass)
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

// cacheFillStartStep returns the training step from which the feature caches have been collecting the
// features that p describes.
func (m workModel) cacheFillStartStep(p steptime.ExampleCost) int {
	return max(m.stages[p.CacheFillStage].First, m.cachesEmptyAtStep)
}

// evaluationWork returns the work of the evaluations after epochs [first, end), which must all cost the same.
// A worker evaluates the same examples each time, so one evaluation fills its feature cache.
func (m workModel) evaluationWork(s job.StageSpan, first, end int) workload {
	pass, t := m.costsByStage[s.Index].Evaluation, steptime.TrainingStepToJobStep(m.stepSequence, (first+1)*m.trainingStepsPerEpoch)-1
	views := m.recipe.Views(t)
	warm := pass.IsCachePrefilled
	if !warm && pass.FrozenLayerMACs > 0 {
		filledEarlier := first > m.cacheFillStartStep(pass)/m.trainingStepsPerEpoch
		warm = filledEarlier && views == m.recipe.Views(t-m.stepSequence.PerEpoch())
	}
	each := pass.UncacheableMACs
	if !warm {
		each += pass.FrozenLayerMACs
	}
	return workload{stepKind{s.Index, true, warm}, float64(end-first) * float64(m.stepSequence.At(t).Examples*views.Len()) * each}
}

package ledger

import (
	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/job"
)

// ProgressCalculator computes a job's progress as the finished fraction of its multiply-adds. It measures no times, so it
// needs only the job's status and not its ledger.
type ProgressCalculator struct {
	jobMACModel
	totalMACs float64
}

// NewProgressCalculator returns the progress calculator for a job. costs has one element for each training stage, or is
// empty if all layers train throughout.
func NewProgressCalculator(r job.Recipe, costs []steptime.StageCost) ProgressCalculator {
	p := ProgressCalculator{jobMACModel: newJobMACModel(r, costs)}
	p.totalMACs = p.remainingMACs(0)
	return p
}

// FractionDone returns the fraction of the job's work that precedes the given step,
// from 0 to 1. If the step is waiting for a feature extraction, extraction is
// the progress of that extraction, which counts too. Otherwise extraction is
// nil.
func (p ProgressCalculator) FractionDone(step int, extraction *api.Extraction) float64 {
	if step >= p.stepSequence.Len() {
		return 1
	}
	return max(0, 1-(p.remainingMACs(step)-p.finishedFeatureExtractionMACs(step, extraction))/p.totalMACs)
}

// remainingMACs returns the multiply-adds of firstStep and all later steps.
func (p ProgressCalculator) remainingMACs(firstStep int) (work float64) {
	for _, l := range p.remainingWorkloads(firstStep) {
		work += l.macs
	}
	return work
}

// finishedFeatureExtractionMACs returns the multiply-adds already done in the feature extraction that the
// given step waits for. A job that resumes within a training stage may repeat the extraction, which does not
// count as progress.
func (p ProgressCalculator) finishedFeatureExtractionMACs(step int, extraction *api.Extraction) float64 {
	s := p.recipe.StageAt(step)
	if extraction.GetTotal() == 0 || p.stepSequence.TrainingBefore(step) != s.First {
		return 0
	}
	work, before := p.teacherOrFeaturePassMACs(s, extraction.Teacher)
	return before + float64(work*float64(extraction.Done)/float64(extraction.Total))
}

package pace

import (
	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/job"
)

// Work computes a job's progress as the finished fraction of its multiply-adds. It measures no times, so it
// needs only the job's status and not its ledger.
type Work struct {
	workModel
	totalMACs float64
}

// NewWork returns the progress calculator for a job. costs has one element for each training stage, or is
// empty if all layers train throughout.
func NewWork(r job.Recipe, costs []steptime.Cost) Work {
	p := Work{workModel: newWorkModel(r, costs)}
	p.totalMACs = p.remainingWork(0)
	return p
}

// Done returns the fraction of the job's work that precedes step t, from 0 to 1. If the step is waiting for
// a feature extraction, x is that extraction's progress, which counts too. Otherwise x is nil.
func (p Work) Done(t int, x *api.Extraction) float64 {
	if t >= p.seq.Len() {
		return 1
	}
	return max(0, 1-(p.remainingWork(t)-p.finishedExtractionWork(t, x))/p.totalMACs)
}

// remainingWork returns the multiply-adds of step t and all later steps.
func (p Work) remainingWork(t int) (work float64) {
	for _, l := range p.workFromStep(t) {
		work += l.macs
	}
	return work
}

// finishedExtractionWork returns the multiply-adds already done in the feature extraction that step t waits
// for. A job that resumes within a training stage may repeat the extraction, which does not count as progress.
func (p Work) finishedExtractionWork(t int, x *api.Extraction) float64 {
	s := p.recipe.StageAt(t)
	if x.GetTotal() == 0 || p.seq.TrainingBefore(t) != s.First {
		return 0
	}
	work, before := p.extractionPassWork(s, x.Teacher)
	return before + float64(work*float64(x.Done)/float64(x.Total))
}

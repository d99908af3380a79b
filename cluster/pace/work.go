package pace

import (
	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/job"
)

// Work measures how far a job is by the work of its steps. Unlike a Pace it measures no times, so a
// job's status is enough to use it.
type Work struct {
	model
	total float64
}

// NewWork returns the Work of a job. costs are those of New.
func NewWork(r job.Recipe, costs []steptime.Cost) Work {
	w := Work{model: newModel(r, costs)}
	w.total = w.left(0)
	return w
}

// Done returns the share of the job's work that precedes step t, from 0 to 1. If the step waits for
// an extraction, x says how far that is, and the finished part counts too. Otherwise x is nil.
func (w Work) Done(t int, x *api.Extraction) float64 {
	if t >= w.seq.Len() {
		return 1
	}
	return max(0, 1-(w.left(t)-w.extracted(t, x))/w.total)
}

// left returns the work of step t and all later ones.
func (w Work) left(t int) (work float64) {
	for _, l := range w.from(t) {
		work += l.work
	}
	return work
}

// extracted returns the finished work of the extraction that step t waits for. A job that resumes
// within a stage may repeat the stage's extraction, which is no progress.
func (w Work) extracted(t int, x *api.Extraction) float64 {
	s := w.recipe.StageAt(t)
	if x.GetTotal() == 0 || w.seq.TrainingBefore(t) != s.First {
		return 0
	}
	work, before := w.pass(s, x.Teacher)
	return before + float64(work*float64(x.Done)/float64(x.Total))
}

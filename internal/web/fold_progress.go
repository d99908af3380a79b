package web

import (
	"context"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/runs"
	"convoy/internal/text"
)

var workMeter runs.WorkMeter

// withFolds adds the progress of the folds to a cross-validation that has not finished.
func (v *visit) withFolds(r run) run {
	j := r.JobStatus
	source, err := sourceOf(j) // a folder has no recipe before its final model trains
	if err != nil || source.Folds == 0 || j.Phase == api.Phase_PHASE_FINISHED {
		return r
	}
	r.foldJobs = ask(v, &v.page.lists, "folds of "+identity(j), j.Phase, func(ctx context.Context) (list, time.Duration, error) {
		began := time.Now()
		folds, err := runs.FoldJobs(ctx, v.page.reader, j.Job)
		return list{Page: client.Page{Jobs: folds}}, often + restFactor*min(time.Since(began), time.Second/2), err // in a folder it reads ledgers
	}).Jobs
	if len(r.foldJobs) > 0 {
		r.Folds = new(workMeter.WithFolds(j, r.foldJobs, source.Folds))
	}
	return r
}

// Training returns the job whose steps the figures count: a fold until that has finished, and otherwise the job itself.
func (r run) Training() *api.JobStatus {
	if r.Folds != nil && r.Folds.Current != nil {
		return r.Folds.Current
	}
	return r.JobStatus
}

// Done returns the share of the job's work that is done.
func (r run) Done() float64 {
	if r.Folds != nil {
		return r.Folds.Done
	}
	return workMeter.Done(r.JobStatus)
}

// Left estimates the time to the end, "" if the job takes no steps.
func (r run) Left() string {
	if r.Folds != nil {
		return text.If(r.Folds.Left > 0, text.Roughly(r.Folds.Left))
	}
	return runs.Left(r.JobStatus)
}

// curvesOfJob draws the curves of the folds until the final model has its own. A folder's reader does not have the
// ledgers of folds.
func (v *visit) curvesOfJob(r run) curves {
	if r.Committed == 0 && len(r.foldJobs) > 0 && v.HasCluster() {
		return v.curves("Curves of the folds", runsOf(r.foldJobs...))
	}
	return v.curvesOf(r)
}

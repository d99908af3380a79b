package control

import (
	"slices"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// measuring decides whether a new job's evaluations have Measured. That holds for the whole job, so
// no plan changes for it, and a job of an earlier release ends with the record that it began with.
func (c *FSM) measuring(s *api.JobSubmit, sweep *api.SweepPlan) api.Measuring {
	switch {
	case c.state.Version < 3:
		return api.Measuring_MEASURING_NEVER
	case needsMeasured(s, sweep):
		return api.Measuring_MEASURING_REQUIRED
	}
	return api.Measuring_MEASURING_OPTIONAL
}

// NeedsMeasured reports whether an entry submits a job that needs version 3 of the log.
func NeedsMeasured(e *api.Entry) bool {
	if s := e.GetJobSubmit(); s != nil {
		return needsMeasured(s, nil)
	}
	part := e.GetSweepPart()
	return slices.ContainsFunc(part.GetJobs(), func(s *api.JobSubmit) bool { return needsMeasured(s, part.Sweep.GetPlan()) })
}

// needsMeasured reports whether a job has several labels, or anything is decided by a metric that
// does not follow from sums. Local steps count too, because a release that does not measure cannot
// read their recipe. sweep may be nil.
func needsMeasured(s *api.JobSubmit, sweep *api.SweepPlan) bool {
	recipe, err := job.ParseRecipe(s.Recipe)
	deciding := []string{s.CheckpointBest, recipe.EarlyStop.Metric, sweep.GetMetric()}
	return err == nil && (recipe.Data.Several() || recipe.Local() || slices.ContainsFunc(deciding, func(m string) bool { return m != "" && !measure.Summed(m) }))
}

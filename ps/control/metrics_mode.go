package control

import (
	"slices"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// chooseMetricsMode decides whether a new job's evaluations have Measured. That holds for the whole job, so
// no plan changes for it, and a job of an earlier release ends with the record that it began with.
func (c *FSM) chooseMetricsMode(s *api.JobSubmit, sweep *api.SweepPlan) api.Measuring {
	switch {
	case c.state.Version < 3:
		return api.Measuring_MEASURING_NEVER
	case needsPerExampleMetrics(s, sweep):
		return api.Measuring_MEASURING_REQUIRED
	}
	return api.Measuring_MEASURING_OPTIONAL
}

// needsPerExampleMetrics reports whether anything is decided or reported by a metric that
// does not follow from sums. Local steps count too, so that rounds get only upgraded workers.
// sweep may be nil.
func needsPerExampleMetrics(s *api.JobSubmit, sweep *api.SweepPlan) bool {
	recipe, err := job.ParseRecipe(s.Recipe)
	deciding := []string{s.CheckpointBest, recipe.EarlyStop.Metric, sweep.GetMetric(), recipe.Data.Kind().Leading(recipe.Data.Classes)}
	isPerExample := func(metric string) bool { return metric != "" && !measure.Summed(metric) }
	return err == nil && (recipe.Local() || slices.ContainsFunc(deciding, isPerExample))
}

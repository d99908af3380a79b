package control

import (
	"slices"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// choosePerExampleMetricsMode decides at submission whether a job's evaluations never,
// optionally or always include the metrics that need per-example predictions
// (api.Measured). The choice is fixed for the job's lifetime. So a rolling
// upgrade changes neither the instructions to the job's workers nor the format
// of its results.
func (c *FSM) choosePerExampleMetricsMode(s *api.JobSubmit, sweep *api.SweepPlan) api.Measuring {
	switch {
	case c.state.Version < 3:
		return api.Measuring_MEASURING_NEVER
	case needsPerExampleMetrics(s, sweep):
		return api.Measuring_MEASURING_REQUIRED
	}
	return api.Measuring_MEASURING_OPTIONAL
}

// needsPerExampleMetrics reports whether a job depends on a metric that needs
// per-example predictions, unlike loss and accuracy, which follow from sums.
// Such a metric may be the job's headline metric, or drive its best checkpoint,
// its early stopping, its schedule or its sweep. The function also returns true
// for local SGD, as the replicas of the previous release do. sweep may be nil.
func needsPerExampleMetrics(s *api.JobSubmit, sweep *api.SweepPlan) bool {
	recipe, err := job.ParseRecipe(s.Recipe)
	deciding := []string{s.CheckpointBest, recipe.EarlyStop.Metric, recipe.Schedule.EvaluatedMetric(), sweep.GetMetric(), recipe.Data.Kind().Leading(recipe.Data.Classes)}
	isPerExample := func(metric string) bool { return metric != "" && !measure.Summed(metric) }
	return err == nil && (recipe.Local() || slices.ContainsFunc(deciding, isPerExample))
}

package ledger

import (
	"convoy/api"
	"convoy/internal/job/plateau"
	"convoy/job"
)

// A RateTracker gives the learning rates of a job's steps. The ledger does not store them. They follow from
// the recipe, and with a plateau schedule also from the results in earlier rows, to which the tracker applies
// the same rule as the training did. The zero value is ready for the row of step 0.
type RateTracker struct {
	// before and after are the plateau schedule's states around the last added row.
	before, after plateau.State
	// nextStep is the step after the last added row.
	nextStep uint64
}

// FirstNeededStep returns the step from which the tracker needs rows to know the rate of the given step.
func (t *RateTracker) FirstNeededStep(r *job.Recipe, step uint64) uint64 {
	if r.Schedule.Type != job.SchedulePlateau {
		return step
	}
	return min(step, t.nextStep)
}

// Rewind lets the tracker begin again if it has passed the given step, whose rate is wanted next.
func (t *RateTracker) Rewind(step uint64) {
	if t.nextStep > step {
		*t = RateTracker{}
	}
}

// AddRow advances the tracker by a row of the job with the recipe r. It ignores a row that it has seen.
func (t *RateTracker) AddRow(r *job.Recipe, row *api.LedgerRow) {
	if row.GetStep() < t.nextStep {
		return
	}
	t.nextStep = row.GetStep() + 1
	if r.Schedule.Type != job.SchedulePlateau {
		return
	}
	switch {
	case !row.GetEvaluation() && r.BetweenStages(int(row.GetStep())):
		t.after = plateau.State{} // each stage restarts the schedule
	case row.GetStep() == 0:
		t.after = plateau.Initial(r)
	}
	t.before = t.after
	t.after = t.before.After(r, job.Step{Evaluation: row.GetEvaluation(), Final: row.GetFinal()},
		plateau.Result{LossSum: row.GetLossSum(), Examples: int(row.GetExamples()), Metric: api.ScoresOf(row).Metric})
}

// Rate returns the learning rate of the newest row. An evaluation has the rate of the training step before it.
func (t *RateTracker) Rate(r *job.Recipe) float32 {
	return t.before.Rate(r, job.ParameterGroup{}, r.LearningRate(int(t.nextStep-1)))
}

package control

import (
	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/job"
)

// A Row has the figures of a step, committed or not.
type Row interface {
	GetStep() uint64
	GetLossSum() float64
	GetCorrect() uint32
	GetExamples() uint32
}

// After returns a job's standing after one more step. It does not change s, which is nil
// before the first evaluation. bestBy is JobSubmit.CheckpointBest.
func After(s *api.Standing, row Row, recipe *job.Recipe, bestBy string) *api.Standing {
	step := recipe.Sequence().At(int(row.GetStep()))
	if !step.Evaluation || s.GetStopStep() > 0 {
		return s
	}
	n := float64(row.GetExamples())
	now := &api.Evaluated{
		Step: row.GetStep() + 1, Epoch: uint32(step.Epoch) + 1,
		TestLoss: row.GetLossSum() / n, TestAccuracy: float64(row.GetCorrect()) / n,
	}
	next := &api.Standing{Best: s.GetBest(), Improved: s.GetImproved()}
	if bestBy != "" && ledger.Beats(now, next.Best, bestBy, 0) {
		next.Best = now
	}
	switch stop := recipe.EarlyStop; {
	case stop.Patience == 0:
	case ledger.Beats(now, next.Improved, stop.Metric, stop.MinDelta):
		next.Improved = now
	case int(now.Epoch-next.Improved.Epoch) >= stop.Patience && int(now.Epoch) < recipe.Epochs:
		next.StopStep = now.Step
	}
	return next
}

// End returns the number of a job's steps, as far as its committed evaluations tell.
func End(r *api.JobRecord, seq job.Sequence) uint64 {
	if stop := r.Standing.GetStopStep(); stop > 0 {
		return stop
	}
	return uint64(seq.Len())
}

// UnrecordedBest returns the best committed state if its checkpoint is not recorded, else 0.
func UnrecordedBest(r *api.JobRecord) uint64 {
	if best := r.Standing.GetBest().GetStep(); best != r.Best.GetStep() {
		return best
	}
	return 0
}

// MayBecomeBest reports whether the checkpoint of state t may yet be recorded as the best.
func MayBecomeBest(r *api.JobRecord, t int) bool {
	return r.Submit.CheckpointBest != "" && (uint64(t) > r.Committed || t > 0 && uint64(t) == UnrecordedBest(r))
}

// KeptAsBest reports whether the checkpoint of state t stays when newer ones are recorded.
func KeptAsBest(r *api.JobRecord, t int) bool {
	return uint64(t) == r.Best.GetStep() || MayBecomeBest(r, t)
}

// checkpoint records a file as the newest one, the best one, or both.
func (c *FSM) checkpoint(file *api.CheckpointRecord) {
	r := c.running(file.Job)
	if r == nil {
		return
	}
	if file.Step > 0 && file.Step == UnrecordedBest(r) {
		r.Best, r.BestCheckpoint = r.Standing.Best, file
		c.jobs.put(r)
	}
	if file.Step > r.Checkpoint.GetStep() {
		r.Checkpoint = file
		settleRest(r)
		c.jobs.put(r)
	}
}

package protocol

import (
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/ps/control"
)

// decided checks an entry that a replica has applied. A job that has ended or is paused
// takes no more steps. It leaves memory once its last step is on a majority's disks, so that
// nothing is computed again when it resumes.
func (v *invariants) decided(r *simReplica, c control.Change) {
	if len(c.CommittedLedgerRows) > 0 && !c.UpdatedJobs[0].Phase.Running() {
		v.sim.violated("I1: %s takes %d steps into a job that is %v", r.id, len(c.CommittedLedgerRows), c.UpdatedJobs[0].Phase)
	}
	for _, j := range c.UpdatedJobs {
		if own := r.driver(j.Submit.Job).job; j.Ending != nil && own.endingSince == 0 {
			own.endingSince = v.sim.now
		}
		if !j.Active && !j.Phase.Ended() && j.Committed != j.Checkpoint.GetStep() {
			v.sim.violated("pause: %s rests at step %d with the checkpoint of step %d on a majority's disks", j.Submit.Job, j.Committed, j.Checkpoint.GetStep())
		}
	}
	taken := int64(0)
	for _, j := range r.fsm.ActiveJobs() {
		taken += int64(j.Submit.Needs.Coordinator)
	}
	if v.sim.room > 0 && taken > v.sim.room {
		v.sim.violated("I9: the active jobs take %d of %d bytes", taken, v.sim.room)
	}
	for _, id := range c.DeletedJobIDs {
		for _, s := range r.drivers {
			if s.final == nil && (s.job.id == id || s.job.trial && r.driver(id).job.trial) {
				v.sim.violated("I10: %s is deleted before %s has ended", id, s.job.id)
			}
		}
	}
}

// seated is the first half of I9.
func (v *invariants) seated(r *simReplica, worker string) {
	jobs := 0
	for _, s := range r.drivers {
		if s.machine != nil && s.machine.workers[worker] != nil {
			jobs++
		}
	}
	if jobs > 1 {
		v.sim.violated("I9: %d jobs on %s count on %s", jobs, r.id, worker)
	}
}

// rests: a leader that knows that the job is to be paused publishes no new gradient. One
// that is published already may still be sent.
func (v *invariants) rests(r *simDriver, m bus.Message) {
	record, k := r.machine.jobRecord, r.machine.TrainState()
	if row := m.ClosingRow(); row != nil && (record.Phase == api.Phase_PHASE_PAUSING || record.Yielding || record.Ending != nil) && row.Step == uint64(k.Step()) && row.Step >= record.Committed {
		v.sim.violated("pause: %s publishes step %d of a job that is pausing with %d committed", r.id, row.Step, record.Committed)
	}
}

// saved is I11.
func (v *invariants) saved(j *simJob, r *api.JobRecord) {
	late := j.endingSince > 0 && time.Duration(r.EndedUnixNanos)-j.endingSince >= baseJobShutdownTimeout
	if int(r.Checkpoint.GetStep()) != min(int(r.Committed), j.seq.ModelStep()) && !late {
		v.sim.violated("I11: %s ends at step %d with the checkpoint of step %d", j.id, r.Committed, r.Checkpoint.GetStep())
	}
}

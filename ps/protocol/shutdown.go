package protocol

import (
	"maps"
	"time"

	"convoy/api"
)

// A job that is cancelled or fails gets limited time to write its last
// checkpoint. If that time runs out, a disk is probably full or the state is
// lost, and the job ends with the checkpoint that it already has.
const (
	// baseJobShutdownTimeout is the time that even the smallest job gets to write
	// its last checkpoint. It is long enough to cover a Raft election.
	baseJobShutdownTimeout = 10 * time.Second
	// assumedDiskBytesPerSecond extends the shutdown timeout for large jobs, by
	// the time that a slow disk needs to write the job's memory.
	assumedDiskBytesPerSecond = 50 << 20
)

// shutdownTimer counts down the time that a cancelled or failed job has left to
// write its last checkpoint. Followers run the timer too, so that a change of
// leader does not restart it. It pauses while the cluster has no leader.
type shutdownTimer struct{ remaining time.Duration }

// enforceShutdownDeadlines advances the shutdown timers, and proposes to end
// each job that has not written its last checkpoint in time.
func (d *Dispatcher) enforceShutdownDeadlines(active []*api.JobRecord) {
	maps.DeleteFunc(d.shutdownTimerByJob, func(id string, _ *shutdownTimer) bool { return d.cfg.FSM.Job(id).GetEnding() == nil })
	for _, r := range active {
		id := r.Submit.Job
		switch e := d.shutdownTimerByJob[id]; {
		case r.Ending == nil || d.role == roleLeaderless || d.cfg.mutations.noShutdownDeadline:
		case e == nil:
			d.shutdownTimerByJob[id] = &shutdownTimer{baseJobShutdownTimeout + time.Duration(r.Submit.Needs.GetCoordinator()/assumedDiskBytesPerSecond)*time.Second}
		case e.remaining > 0:
			// Count at most a second per tick, because this process may have been
			// suspended.
			e.remaining -= min(d.out.Now-d.lastTickAt, time.Second)
		case d.role == roleLeader:
			e.remaining = reproposeInterval
			d.out.Add(Propose{newJobEndEntry(id)})
		}
	}
}

func newJobEndEntry(job string) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobEnd{JobEnd: &api.JobEnd{Job: job}}}
}

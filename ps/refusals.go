package ps

import (
	"errors"
	"fmt"
	"slices"

	"convoy/cluster/bus"
)

// errRefused marks the error of a job that cannot advance because its messages are refused.
var errRefused = errors.New("its messages are refused")

// stall has the refusals since a job last advanced.
type stall struct {
	step int
	bus.Refusals
}

// publish sends a message of a job, or of none.
func (j *jobs) publish(subject string, m bus.Message) {
	err := j.messenger.publish(subject, m)
	if s := j.shells[m.Job]; s != nil {
		s.stall.Note(j.clock(), err)
	}
}

// refused counts a rejected message. It notes a partial that its worker would send in vain again.
func (s *jobShell) refused(r bus.Rejection) {
	s.messenger.refused(r)
	if r.Kind == "partial" && slices.Contains([]bus.RejectReason{bus.Malformed, bus.WrongRecipe, bus.WrongChain}, r.Reason()) {
		s.stall.Note(s.clock(), fmt.Errorf("the results of worker %s do not fit the job (%w): run the same release everywhere, and test that machine", r.From, r.Err))
	}
}

// endRefused gives up the jobs that this replica leads, and that refusals keep from advancing. Only
// a restart mends a broken carrier, so then the replica ends, and its jobs can continue.
func (j *jobs) endRefused() {
	late := bus.TakeRefusal(j.cfg.Transport)
	for id, s := range j.shells {
		s.stall.Note(j.clock(), late)
		if !j.leadership.role.Leading || s.keeper() == nil || s.held() != s.stall.step || j.fleet.computes(id) {
			s.stall = stall{step: s.held()}
		}
		switch err := s.stall.Lasting(); {
		case errors.Is(err, bus.ErrBroken):
			j.failed(fmt.Errorf("job %s: %w", id, err))
		case err != nil:
			j.unable(id, fmt.Errorf("step %d does not end, because %w: %w", s.held(), errRefused, err))
		}
	}
}

// computes reports whether a worker is busy with a job.
func (f *fleet) computes(job string) bool {
	for _, w := range f.workers {
		if w.Job == job && w.Heartbeat.Ready && !w.Heartbeat.Idle && f.clock()-w.HeartbeatAt < heardFor {
			return true
		}
	}
	return false
}

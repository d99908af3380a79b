package ps

import (
	"errors"
	"fmt"
	"slices"

	"convoy/cluster/bus"
)

// errMessagesRejected marks the error of a job that cannot advance because its messages are refused.
var errMessagesRejected = errors.New("its messages are refused")

// stepRejections has the refusals since a job last advanced.
type stepRejections struct {
	stalledStep int
	bus.Refusals
}

// publish sends a message of a job, or of none.
func (j *jobManager) publish(subject string, m bus.Message) {
	err := j.messenger.publish(subject, m)
	if d := j.drivers[m.Job]; d != nil {
		d.messageRejections.Note(j.clock(), err)
	}
}

// handleRejection counts a rejected message. It notes a partial that its worker would send in vain again.
func (d *jobDriver) handleRejection(r bus.Rejection) {
	d.messenger.countRejection(r)
	if r.Kind == "partial" && slices.Contains([]bus.RejectReason{bus.Malformed, bus.WrongRecipe, bus.WrongChain}, r.Reason()) {
		d.messageRejections.Note(d.clock(), fmt.Errorf("the results of worker %s do not fit the job (%w): run the same release everywhere, and test that machine", r.From, r.Err))
	}
}

// abandonJobsStalledByRejections gives up the jobs that this replica leads, and that refusals keep from advancing. Only
// a restart mends a broken carrier, so then the replica ends, and its jobs can continue.
func (j *jobManager) abandonJobsStalledByRejections() {
	late := bus.TakeRefusal(j.cfg.Transport)
	for jobID, d := range j.drivers {
		d.messageRejections.Note(j.clock(), late)
		leadsStalledJob := j.leadership.role.Leading && d.trainState() != nil && d.currentStep() == d.messageRejections.stalledStep
		if !leadsStalledJob || j.registry.hasBusyWorker(jobID) {
			d.messageRejections = stepRejections{stalledStep: d.currentStep()}
		}
		switch err := d.messageRejections.Lasting(); {
		case errors.Is(err, bus.ErrBroken):
			j.failReplica(fmt.Errorf("job %s: %w", jobID, err))
		case err != nil:
			j.handleJobFailure(jobID, fmt.Errorf("step %d does not end, because %w: %w", d.currentStep(), errMessagesRejected, err))
		}
	}
}

// hasBusyWorker reports whether a worker is busy with a job.
func (reg *workerRegistry) hasBusyWorker(jobID string) bool {
	for _, w := range reg.workers {
		computesJob := w.Job == jobID && w.Heartbeat.Ready && !w.Heartbeat.Idle
		if computesJob && reg.clock()-w.HeartbeatAt < maxRecentHeartbeatAge {
			return true
		}
	}
	return false
}

package ps

import (
	"errors"
	"fmt"
	"slices"

	"convoy/internal/cluster/bus"
)

// errMessagesRejected is wrapped by the error of a job that cannot advance
// because the bus or the leader keeps rejecting the job's messages.
var errMessagesRejected = errors.New("its messages are refused")

// stepMessageRejections records the rejections of a job's messages since the job last
// advanced to a new step. They show whether the job is stuck permanently.
type stepMessageRejections struct {
	stalledStep int
	bus.RejectionTracker
}

// publish sends a message on the bus. If the message belongs to a running job
// and the bus rejects it, publish records the rejection for that job.
func (j *jobManager) publish(subject string, m bus.Message) {
	err := j.messenger.publish(subject, m)
	if d := j.driversByJob[m.Job]; d != nil {
		d.messageRejections.Record(j.clock(), err)
	}
}

// handleRejectedMessage counts an incoming message that the job's state machine has
// rejected. If the message is a partial gradient that would be rejected again
// on every resend, the method also records the rejection as a possible cause of
// a permanent stall.
func (d *jobDriver) handleRejectedMessage(r bus.Rejection) {
	d.messenger.countRejectedMessage(r)
	if r.MessageKind == "partial" && slices.Contains([]bus.RejectReason{bus.Malformed, bus.WrongRecipe, bus.WrongChainHash}, r.Reason()) {
		d.messageRejections.Record(d.clock(), fmt.Errorf("the results of worker %s do not fit the job (%w): run the same release everywhere, and test that machine", r.SenderID, r.Err))
	}
}

// abandonJobsStalledByRejections runs at each tick. On the leader, it treats a
// job as failed on this replica if the job is stuck at one step while its
// messages are rejected persistently. If the transport itself is broken, which
// only a restart can repair, it stops the replica instead, so that the jobs can
// continue under another leader.
func (j *jobManager) abandonJobsStalledByRejections() {
	late := bus.TakeAsyncRejection(j.cfg.Transport)
	for jobID, d := range j.driversByJob {
		d.messageRejections.Record(j.clock(), late)
		leadsStalledJob := j.leadership.role.IsLeader && d.trainState() != nil && d.currentStep() == d.messageRejections.stalledStep
		if !leadsStalledJob || j.registry.hasWorkerComputingJob(jobID) {
			d.messageRejections = stepMessageRejections{stalledStep: d.currentStep()}
		}
		switch err := d.messageRejections.PersistentError(); {
		case errors.Is(err, bus.ErrUnrecoverableRejection):
			j.failReplica(fmt.Errorf("job %s: %w", jobID, err))
		case err != nil:
			j.handleJobFailure(jobID, fmt.Errorf("step %d does not end, because %w: %w", d.currentStep(), errMessagesRejected, err))
		}
	}
}

// hasWorkerComputingJob reports whether a recent heartbeat shows that at least one
// worker is computing for the job.
func (reg *workerRegistry) hasWorkerComputingJob(jobID string) bool {
	for _, w := range reg.workers {
		computesJob := w.Job == jobID && w.Heartbeat.Ready && !w.Heartbeat.Idle
		if computesJob && reg.clock()-w.HeartbeatAt < maxLiveWorkerHeartbeatAge {
			return true
		}
	}
	return false
}

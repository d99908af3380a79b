package ps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/internal/system/panics"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// jobManager runs a shell for each active job in which this replica can take part, and the
// dispatcher that gives them workers. The loop owns it.
type jobManager struct {
	driverConfig
	control        *control.FSM
	leadership     *leadership
	isReplayingLog func(applied uint64) bool // whether the log had later commands at the start

	dispatcher    *protocol.Dispatcher
	drivers       map[string]*jobDriver
	failuresByJob map[string]jobFailure // by job, for active jobs that could not be started here
	appliedIndex  uint64                // the last entry that the control FSM has applied
	memberPoll    memberPollState
}

func newJobManager(cfg driverConfig, fsm *control.FSM, l *leadership, isReplayingLog func(uint64) bool) *jobManager {
	j := &jobManager{driverConfig: cfg, control: fsm, leadership: l, isReplayingLog: isReplayingLog, drivers: map[string]*jobDriver{}, failuresByJob: map[string]jobFailure{}}
	j.dispatcher = protocol.NewDispatcher(protocol.DispatcherConfig{
		Cluster: j.cfg.Cluster, Self: j.cfg.ID, Quarantined: j.registry.quarantined, LastPlanVersion: &j.registry.lastPlanVersion, Profiles: &j.registry.speedProfiles,
		FSM: fsm, Machine: j.stateMachineOf,
	})
	j.updateJobMemoryLimit(nil)
	return j
}

// reconcileDrivers starts the shells of active jobs, tells them what the log has, and stops the others.
// A replica that was restarted first applies its whole log. Until then the jobs are as they
// once were, and files that they name may have been removed.
func (j *jobManager) reconcileDrivers() {
	if j.isReplayingLog(j.appliedIndex) {
		return
	}
	changed := false
	for jobID := range j.drivers {
		if !j.control.Job(jobID).GetActive() {
			j.stopDriver(jobID)
			changed = true
		}
	}
	maps.DeleteFunc(j.failuresByJob, func(jobID string, _ jobFailure) bool { return !j.control.Job(jobID).GetActive() })
	for _, record := range j.control.Active() {
		switch d := j.drivers[record.Submit.Job]; {
		case d == nil && time.Now().After(j.failuresByJob[record.Submit.Job].retryAt):
			if err := panics.Catch(func() { j.startDriver(record) }); err != nil {
				j.handleJobFailure(record.Submit.Job, err)
			}
			changed = true
		case d != nil && d.record != record:
			d.handleEvent(protocol.JobRecordChanged{Job: record})
		}
	}
	if changed {
		j.dispatch(protocol.JobsChanged{})
	}
}

func (j *jobManager) startDriver(record *api.JobRecord) {
	if err := j.checkJobFitsMemory(record); err != nil {
		j.handleOutOfMemoryJob(record, err)
		return
	}
	d, err := newJobDriver(j.driverConfig, record, j.handleJobFailure)
	if err != nil {
		j.handleJobFailure(record.Submit.Job, err)
		return
	}
	j.drivers[d.jobID()] = d
	d.handleRoleChange(j.leadership.role)
}

func (j *jobManager) stopDriver(jobID string) {
	if d := j.drivers[jobID]; d != nil {
		d.close()
		delete(j.drivers, jobID)
		j.notifier.markChanged()
	}
}

func (j *jobManager) stopAllDrivers() {
	for jobID := range j.drivers {
		j.stopDriver(jobID)
	}
}

// driverOf returns the shell of a job, nil if it does not run here.
func (j *jobManager) driverOf(jobID string) *jobDriver { return j.drivers[jobID] }

func (j *jobManager) stateMachineOf(jobID string) *protocol.Machine {
	if d := j.drivers[jobID]; d != nil {
		return d.machine
	}
	return nil
}

// dispatch gives the dispatcher an event and carries out its actions.
func (j *jobManager) dispatch(ev protocol.Event) {
	for _, a := range j.dispatcher.Step(j.clock(), ev) {
		switch a := a.(type) {
		case protocol.DeliverToJob:
			if d := j.drivers[a.Job]; d != nil {
				d.handleEvent(a.Event)
			}
		case protocol.Send:
			j.publish(a.Subject, a.Message)
		case protocol.Propose:
			j.loop.goTask(func(ctx context.Context) {
				if j.propose(ctx, a.Entry) == nil { // else the dispatcher repeats it
					_ = j.leadership.Fresh(ctx) // followers learn of a commit with the next entry
				}
			})
		default:
			panic(fmt.Sprintf("ps: unknown action %T", a))
		}
	}
}

// handleRoleChange tells the jobs who leads.
func (j *jobManager) handleRoleChange() {
	for _, d := range j.drivers {
		d.handleRoleChange(j.leadership.role)
	}
	j.dispatch(roleEvent(j.leadership.role))
}

// handleMembersChanged tells the jobs which replicas count towards the quorum.
func (j *jobManager) handleMembersChanged() {
	voters, joining := j.members.votersAndJoining()
	for _, d := range j.drivers {
		d.handleEvent(protocol.MembersChanged{Voters: voters, Joining: joining})
	}
}

// routeMessage hands a message to its job, or returns why it is rejected.
func (j *jobManager) routeMessage(m bus.Message) error {
	if h := m.GetHello(); h != nil {
		err := j.registry.handleHeartbeat(m, h)
		if err == nil {
			j.dispatch(protocol.Received{Message: m})
		}
		return err
	}
	if m.GetPartial() != nil || m.GetGauge() != nil {
		j.registry.markAlive(m.From)
	}
	d := j.drivers[m.Job]
	if d == nil {
		return bus.WrongJob
	}
	d.handleEvent(protocol.Received{Message: m})
	return nil
}

func (j *jobManager) tick() {
	for jobID, d := range j.drivers {
		d.handleEvent(protocol.Tick{Received: j.messenger.directBytesReceived(jobID)})
	}
	j.abandonJobsStalledByRejections()
	j.reconcileDrivers()
	if !j.cfg.Transport.Connected() {
		j.dispatch(protocol.BusDisconnected{})
	}
	j.dispatch(protocol.Tick{})
	j.pollMembers()
}

// trainStateStepsByJob returns the states that are here, by job.
func (j *jobManager) trainStateStepsByJob() map[string]uint64 {
	steps := map[string]uint64{}
	for jobID, d := range j.drivers {
		if ts := d.trainState(); ts != nil {
			steps[jobID] = uint64(ts.Step())
		}
	}
	return steps
}

// describeMissingTrainState says which state this replica must still get before it may vote, "" for none.
func (j *jobManager) describeMissingTrainState() string {
	for _, jobID := range slices.Sorted(maps.Keys(j.drivers)) {
		if j.drivers[jobID].trainState() == nil {
			return "a state of job " + jobID
		}
	}
	return ""
}

// assignedBlocks returns the ranges of micro-batches of a worker, and how long its results have
// waited for those of others.
func (j *jobManager) assignedBlocks(worker string) (ranges []tree.Node, waited time.Duration) {
	if m := j.stateMachineOf(j.dispatcher.JobOf(worker)); m != nil {
		return m.Assigned(worker)
	}
	return nil, 0
}

// describeReassignment says who has the micro-batches of a lost worker.
func (j *jobManager) describeReassignment(worker string) string {
	if m := j.stateMachineOf(j.dispatcher.JobOf(worker)); m != nil {
		return m.ReassignedTo(worker)
	}
	return "it had no share of a job"
}

// logLostWorker writes a worker's loss into its job's log, or without a job into the process's.
func (j *jobManager) logLostWorker(worker, text string) {
	line := logs.Event("worker lost", zap.String("worker", worker))
	if jobID := j.dispatcher.JobOf(worker); jobID != "" {
		j.jobLog.write(jobID, line, text)
	} else {
		line.Write(j.log, zap.WarnLevel, zap.String("text", text))
	}
}

// phaseChangeMessage is the line of a job's log about the end of its work, for good or for a while. It
// is "" if the job continues, or r is nil.
func phaseChangeMessage(r *api.JobRecord) string {
	switch r.GetPhase() {
	case api.Phase_PHASE_FINISHED:
		return fmt.Sprintf("finished after %d steps: state %x", r.Committed, r.LastDigest)
	case api.Phase_PHASE_SUSPECT:
		return fmt.Sprintf("ended after %d committed steps: %s", r.Committed, r.Reason)
	case api.Phase_PHASE_FAILED:
		return fmt.Sprintf("failed after %d committed steps: %s", r.Committed, r.Reason)
	case api.Phase_PHASE_CANCELLED:
		return fmt.Sprintf("cancelled after %d committed steps", r.Committed)
	case api.Phase_PHASE_PAUSED:
		return fmt.Sprintf("paused after %d committed steps", r.Committed)
	case api.Phase_PHASE_QUEUED:
		if r.Trained {
			return fmt.Sprintf("waiting for its folds after %d committed steps", r.Committed)
		}
		if control.WaitsAtRung(r) {
			return fmt.Sprintf("waiting for its sweep after %d committed steps", r.Committed)
		}
		if r.RestStep > 0 {
			return fmt.Sprintf("back in the queue after %d committed steps", r.Committed)
		}
		if r.Turn > 0 && !r.Active {
			return "resumed: it continues when its turn comes"
		}
	}
	return ""
}

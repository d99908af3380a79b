package ps

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// jobManager runs one jobDriver for each active job that this replica can run.
// It also drives the protocol.Dispatcher, which admits queued jobs and assigns
// workers to jobs. Only the event loop's goroutine may access its mutable
// state.
type jobManager struct {
	jobDriverDeps
	control    *control.FSM
	leadership *leadership
	// isReplayingLog reports whether the Raft log, as it was on disk at
	// startup, has commands after the index applied. The FSM's state is then
	// out of date.
	isReplayingLog func(applied uint64) bool

	dispatcher   *protocol.Dispatcher
	driversByJob map[string]*jobDriver
	// failuresByJob has, by job ID, the latest failure of each active job that
	// could not start or continue on this replica.
	failuresByJob map[string]localJobFailure
	// appliedRaftIndex is the Raft index of the last applied log entry that the
	// event loop has been told of.
	appliedRaftIndex uint64
	memoryPoll       memoryPollState
}

func newJobManager(cfg jobDriverDeps, fsm *control.FSM, l *leadership, isReplayingLog func(uint64) bool) *jobManager {
	j := &jobManager{jobDriverDeps: cfg, control: fsm, leadership: l, isReplayingLog: isReplayingLog, driversByJob: map[string]*jobDriver{}, failuresByJob: map[string]localJobFailure{}}
	j.dispatcher = protocol.NewDispatcher(protocol.DispatcherConfig{
		Cluster: j.cfg.ClusterName, Self: j.cfg.ReplicaID, Quarantined: j.registry.quarantined, LastPlanVersion: &j.registry.lastWorkPlanVersion, Profiles: &j.registry.speedProfiles,
		FSM: fsm, JobMachineOf: j.stateMachineOf,
	})
	j.updateTotalJobMemoryBudget(nil)
	return j
}

// reconcileDrivers makes the job drivers match the FSM: it starts a driver for
// each active job, passes changed job records to the running drivers, and stops
// the drivers of inactive jobs. It does nothing while a restarted replica
// replays its Raft log, because the job records are then out of date and may
// name files that have been removed.
func (j *jobManager) reconcileDrivers() {
	if j.isReplayingLog(j.appliedRaftIndex) {
		return
	}
	changed := false
	for jobID, d := range j.driversByJob {
		// A job can fail, be resumed and be admitted between two calls. It then
		// needs a new driver, because the old one still holds the failure. So
		// does a job that has paused, got other rates and resumed.
		if r := j.control.Job(jobID); !r.GetActive() || r.ResumedFailures != d.record.ResumedFailures || hasOtherRecipe(r, d.record) {
			j.stopDriver(jobID)
			changed = true
		}
	}
	maps.DeleteFunc(j.failuresByJob, func(jobID string, _ localJobFailure) bool { return !j.control.Job(jobID).GetActive() })
	for _, record := range j.control.ActiveJobs() {
		switch d := j.driversByJob[record.Submit.Job]; {
		case d == nil && time.Now().After(j.failuresByJob[record.Submit.Job].retryAt):
			if err := failure.CatchPanic(func() { j.startDriver(record) }); err != nil {
				j.handleJobFailure(record.Submit.Job, err)
			}
			changed = true
		case d != nil && d.record != record:
			d.handleEvent(protocol.JobRecordChanged{Job: record})
		}
	}
	if changed {
		j.stepDispatcher(protocol.RunningJobsChanged{})
	}
}

// hasOtherRecipe reports whether two records of a job differ in their recipes. Only
// a job that has paused in between can.
func hasOtherRecipe(a, b *api.JobRecord) bool {
	return a.Turn != b.Turn && !bytes.Equal(a.Submit.Recipe, b.Submit.Recipe)
}

func (j *jobManager) startDriver(record *api.JobRecord) {
	if err := j.checkJobFitsMemory(record); err != nil {
		j.handleOutOfMemoryJob(record, err)
		return
	}
	d, err := newJobDriver(j.jobDriverDeps, record, j.handleJobFailure)
	if err != nil {
		j.handleJobFailure(record.Submit.Job, err)
		return
	}
	j.driversByJob[d.jobID()] = d
	d.handleRoleChange(j.leadership.role)
}

func (j *jobManager) stopDriver(jobID string) {
	if d := j.driversByJob[jobID]; d != nil {
		d.close()
		delete(j.driversByJob, jobID)
		j.notifier.markChanged()
	}
}

func (j *jobManager) stopAllDrivers() {
	for jobID := range j.driversByJob {
		j.stopDriver(jobID)
	}
}

// driverOf returns a job's driver, or nil if the job does not run on this
// replica.
func (j *jobManager) driverOf(jobID string) *jobDriver { return j.driversByJob[jobID] }

func (j *jobManager) stateMachineOf(jobID string) *protocol.Machine {
	if d := j.driversByJob[jobID]; d != nil {
		return d.stateMachine
	}
	return nil
}

// stepDispatcher passes an event to the dispatcher, the state machine that admits
// jobs and assigns workers to them, and executes the actions that the
// dispatcher returns.
func (j *jobManager) stepDispatcher(ev protocol.Event) {
	for _, a := range j.dispatcher.Step(j.clock(), ev) {
		switch a := a.(type) {
		case protocol.DeliverToJob:
			if d := j.driversByJob[a.Job]; d != nil {
				d.handleEvent(a.Event)
			}
		case protocol.Send:
			j.publish(a.Subject, a.Message)
		case protocol.LogWorkerEvent:
			j.logWorkerEvent(a)
		case protocol.Propose:
			j.loop.goTask(func(ctx context.Context) {
				// A failed proposal needs no handling, because the dispatcher proposes
				// the entry again.
				if j.propose(ctx, a.Entry) == nil {
					// Raft followers learn that an entry is committed only with the next
					// entry, so append one immediately.
					_ = j.leadership.ConfirmLeadership(ctx)
				}
			})
		default:
			panic(fmt.Sprintf("ps: unknown action %T", a))
		}
	}
}

// handleRoleChange tells each job's state machine and the dispatcher the
// current Raft leader and term.
func (j *jobManager) handleRoleChange() {
	for _, d := range j.driversByJob {
		d.handleRoleChange(j.leadership.role)
	}
	j.stepDispatcher(leadershipEventFor(j.leadership.role))
}

// handleMembersChanged tells each job's state machine which replicas are
// voters, and so count towards the quorum, and which replicas are still
// joining.
func (j *jobManager) handleMembersChanged() {
	voters, joining := j.members.votersAndJoining()
	for _, d := range j.driversByJob {
		d.handleEvent(protocol.MembersChanged{Voters: voters, Joining: joining})
	}
}

// routeMessage passes a worker heartbeat to the worker registry and the
// dispatcher, and any other message to the driver of its job. It returns an
// error if the message is rejected.
func (j *jobManager) routeMessage(m bus.Message) error {
	if h := m.GetHello(); h != nil {
		err := j.registry.handleHeartbeat(m, h)
		if err == nil {
			j.stepDispatcher(protocol.MessageReceived{Message: m})
		}
		return err
	}
	if m.GetPartial() != nil || m.GetGauge() != nil {
		j.registry.markAlive(m.From)
	}
	d := j.driversByJob[m.Job]
	if d == nil {
		return bus.WrongJob
	}
	d.handleEvent(protocol.MessageReceived{Message: m})
	return nil
}

func (j *jobManager) tick() {
	for jobID, d := range j.driversByJob {
		d.handleEvent(protocol.Tick{DirectBytesReceived: j.messenger.directBytesReceived(jobID)})
	}
	j.abandonJobsStalledByRejections()
	j.reconcileDrivers()
	if !j.cfg.Transport.Connected() {
		j.stepDispatcher(protocol.BusDisconnected{})
	}
	j.stepDispatcher(protocol.Tick{})
	j.pollMemoryLimits()
}

// trainStateStepsByJob returns, by job ID, the current step of each training
// state that this replica has in memory.
func (j *jobManager) trainStateStepsByJob() map[string]uint64 {
	steps := map[string]uint64{}
	for jobID, d := range j.driversByJob {
		if ts := d.trainState(); ts != nil {
			steps[jobID] = uint64(ts.Step())
		}
	}
	return steps
}

// describeMissingTrainState names a running job whose training state this
// replica has not loaded yet, or returns "" if there is none. A joining replica
// is not promoted to voter while a state is missing.
func (j *jobManager) describeMissingTrainState() string {
	for _, jobID := range slices.Sorted(maps.Keys(j.driversByJob)) {
		if j.driversByJob[jobID].trainState() == nil {
			return "a state of job " + jobID
		}
	}
	return ""
}

// assignedMicroBatches returns the ranges of micro-batches that are assigned to a
// worker, and how long the worker's gradients have waited for those of slower
// workers. It returns zero values for a worker without a job.
func (j *jobManager) assignedMicroBatches(worker string) (ranges []tree.Node, waited time.Duration) {
	if m := j.stateMachineOf(j.dispatcher.JobOf(worker)); m != nil {
		return m.AssignedMicroBatches(worker)
	}
	return nil, 0
}

// describeReassignment returns a text for users that says which workers have
// taken over the micro-batches of a lost worker.
func (j *jobManager) describeReassignment(worker string) string {
	if m := j.stateMachineOf(j.dispatcher.JobOf(worker)); m != nil {
		return m.ReassignmentText(worker)
	}
	return "it had no share of a job"
}

// logLostWorker reports a worker whose heartbeats have stopped.
func (j *jobManager) logLostWorker(worker, text string) {
	j.logWorkerEvent(protocol.LogWorkerEvent{Job: j.dispatcher.JobOf(worker), Line: logs.Event("worker lost", zap.String("worker", worker)), Text: text})
}

// logWorkerEvent writes an event into the event log of its job, or into the
// process's log if that job does not run here.
func (j *jobManager) logWorkerEvent(ev protocol.LogWorkerEvent) {
	if j.driversByJob[ev.Job] != nil {
		j.jobLog.write(ev.Job, ev.Line, ev.Text)
	} else {
		ev.Line.Write(j.log, zap.WarnLevel, zap.String("text", ev.Text))
	}
}

// jobPhaseChangeLogText returns the line for a job's event log when the job has
// ended, has paused, or has gone back into the queue. It returns "" if the job
// is running or newly queued, or if r is nil.
func jobPhaseChangeLogText(r *api.JobRecord) string {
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
		if control.TrialWaitsAtRung(r) {
			return fmt.Sprintf("waiting for its sweep after %d committed steps", r.Committed)
		}
		if r.RestStep > 0 {
			return fmt.Sprintf("back in the queue after %d committed steps", r.Committed)
		}
		if r.Turn > 0 && !r.Active {
			return api.ResumedLogText
		}
	}
	return ""
}

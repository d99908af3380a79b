package protocol

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

const (
	// maxFreshHeartbeatAge is the age up to which a worker's heartbeat counts
	// as showing its current state. It covers two heartbeat intervals.
	maxFreshHeartbeatAge = 150 * time.Millisecond
	// allWorkersPanickedGracePeriod is how long a job waits for another worker to
	// appear after all its workers have panicked. It is about as long as
	// workers need to reconnect after an outage. If another suitable worker has
	// been seen, or has computed for the job, the job waits for
	// workerExpiryTimeout instead.
	allWorkersPanickedGracePeriod = 3 * time.Second
)

// crashLoopWatch records the worker panics and deaths that the leader has
// seen at one step of a job, to detect a job that crashes every worker. Each
// step starts a new watch, so a job that makes progress is never failed for its
// workers.
type crashLoopWatch struct {
	step int
	// featureExtractionProgress is the furthest that any worker has got with
	// extracting cached features for this step.
	featureExtractionProgress *api.Extraction
	// allPanickedSince is the time since which every available worker has
	// panicked at this step. It is 0 while another worker could still try.
	allPanickedSince time.Duration
	losses           lostWorkerTracker
	// failureReason is the message with which the job will be failed, or ""
	// while it may continue.
	failureReason      string
	lastRaftProposalAt time.Duration
}

// resetTimers restarts the crash-loop detector's grace periods. It is called
// while the job is not waiting for workers or the leader is cut off from the
// bus, when the workers' silence means nothing.
func (w *crashLoopWatch) resetTimers() {
	w.allPanickedSince = 0
	w.losses.resetTimers()
}

// detectCrashLoops fails the active jobs that make all their workers panic, or
// that keep killing workers at one step. It acts only on the leader.
func (d *Dispatcher) detectCrashLoops(active []*api.JobRecord) {
	maps.DeleteFunc(d.crashLoopWatchByJob, func(id string, _ *crashLoopWatch) bool { return d.cfg.JobMachineOf(id) == nil })
	for _, r := range active {
		m := d.cfg.JobMachineOf(r.Submit.Job)
		leadsJob := d.role == roleLeader && m != nil && m.trainState != nil
		if !leadsJob || d.cfg.mutations.skipCrashLoopDetection {
			continue
		}
		w := d.crashLoopWatchByJob[m.job.ID]
		if w == nil || w.step != m.trainState.Step() {
			w = &crashLoopWatch{step: m.trainState.Step(), losses: d.restoreLossesFromRaftLog(r, m.trainState.Step())}
			d.crashLoopWatchByJob[m.job.ID] = w
		}
		if !m.isAwaitingWorkerResults() {
			w.resetTimers()
			continue
		}
		// Feature extraction can take hours. While it advances, the job is
		// making progress, so lost workers do not count.
		if x := m.FeatureExtractionProgress(); isFeatureExtractionAhead(x, w.featureExtractionProgress) {
			w.featureExtractionProgress, w.losses.lossesBlamedOnJob = x, nil
		}
		if w.failureReason == "" {
			w.failureReason = d.failureReasonForPanics(r, w)
		}
		if w.failureReason == "" {
			w.failureReason = d.failureReasonForLostWorkers(r, m, w)
		}
		d.proposeJobFailureOrLostWorkers(r, w)
	}
}

// isAwaitingWorkerResults reports whether this replica leads the job, and only the
// workers' results are missing for the current step.
func (m *Machine) isAwaitingWorkerResults() bool {
	if m.leader == nil || !m.leader.recovery.done {
		return false
	}
	continues := m.jobRecord.Ending == nil && m.jobPhaseAllowsSteps() && !m.leader.isDrainingForPause()
	return continues && m.leader.isCollecting()
}

// proposeJobFailureOrLostWorkers proposes the job's failure if a crash loop was
// detected. Otherwise it records new worker losses in the Raft log, so that a
// new leader continues the count. The failure asks for a last checkpoint only
// if the leader's state includes all committed steps.
func (d *Dispatcher) proposeJobFailureOrLostWorkers(r *api.JobRecord, w *crashLoopWatch) {
	e := &api.Entry{}
	switch id := r.Submit.Job; {
	case w.lastRaftProposalAt > 0 && d.out.Now-w.lastRaftProposalAt < reproposeInterval:
		return
	case w.failureReason != "":
		e.Body = &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: id, Reason: w.failureReason, Save: uint64(w.step) >= r.Committed}}
	case !w.losses.matchesLossesInRaftLog(r, w.step) && d.cfg.FSM.LogVersionAtLeast(3):
		e.Body = &api.Entry_JobLosses{JobLosses: &api.JobLosses{Job: id, Step: uint64(w.step), Losses: slices.Clone(w.losses.lossesBlamedOnJob)}}
	default:
		return
	}
	w.lastRaftProposalAt = d.out.Now
	d.out.Add(Propose{e})
}

// failureReasonForPanics returns the failure message for users once every
// worker that could compute the job has panicked at its current step, and
// otherwise "". A single worker may have faulty hardware, so all others try the
// step first.
func (d *Dispatcher) failureReasonForPanics(r *api.JobRecord, w *crashLoopWatch) string {
	names := d.panickedWorkers(r.Submit.Job)
	if len(names) == 0 || d.anyWorkerCanCompute(r) && !d.cfg.mutations.failOnFirstPanic {
		w.allPanickedSince = 0
		return ""
	}
	if w.allPanickedSince == 0 {
		w.allPanickedSince = d.out.Now
	}
	if d.out.Now-w.allPanickedSince < d.panicGracePeriod(r, names) && !d.cfg.mutations.failOnFirstPanic {
		return ""
	}
	return fmt.Sprintf("step %d failed on every worker that can run the job (%s): %s. Please report this with the job file and the worker's log, "+
		"or test the machine if the job runs on another one%s", w.step, formatTruncatedNameList(names), d.refusals[r.Submit.Job][names[0]].panicMessage, checkpointAvailableNote(r, w.step))
}

func (d *Dispatcher) panicGracePeriod(r *api.JobRecord, panicked []string) time.Duration {
	others := slices.AppendSeq(d.suitableWorkers(r), maps.Keys(r.WorkersUsed))
	if slices.ContainsFunc(others, func(id string) bool { return !slices.Contains(panicked, id) }) {
		return workerExpiryTimeout
	}
	return allWorkersPanickedGracePeriod
}

// suitableWorkers returns the known workers that are fit for work and have
// enough memory for a job, in no particular order.
func (d *Dispatcher) suitableWorkers(r *api.JobRecord) (ids []string) {
	j := describeJob(r, nil)
	for id := range d.workers {
		if w := d.describeWorker(id); j.CanUse(&w) {
			ids = append(ids, id)
		}
	}
	return ids
}

// anyWorkerCanCompute reports whether some live worker suits a job, and has
// neither refused it nor panicked at its current step.
func (d *Dispatcher) anyWorkerCanCompute(r *api.JobRecord) bool {
	unable := d.excludedWorkers(r)
	return slices.ContainsFunc(d.suitableWorkers(r), func(id string) bool {
		return !d.isWorkerSilentFor(id, workerReplacementTimeout) && !slices.Contains(unable, id)
	})
}

// formatTruncatedNameList lists up to four worker names for a message to users.
func formatTruncatedNameList(names []string) string { return lists.First(names, 4) }

// checkpointAvailableNote returns the closing sentence of a job's failure
// message if the job has a checkpoint or is about to write one, and otherwise
// "".
func checkpointAvailableNote(r *api.JobRecord, step int) string {
	if step == 0 || uint64(step) < r.Committed && r.Checkpoint == nil {
		return ""
	}
	return ". Its last checkpoint stays available"
}

package protocol

import (
	"cmp"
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

// crashLoopWatch collects the evidence that a job crashes every worker at one
// step. Progress discards the evidence, so a job that advances is never failed for
// its workers. Followers keep watches too, so that a new leader continues the count.
type crashLoopWatch struct {
	step int
	// featureExtractionProgress is the furthest that any worker has got with
	// extracting cached features for this step.
	featureExtractionProgress *api.Extraction
	// blameSince is the time from which the deaths of workers count against the job.
	blameSince time.Duration
	evidence   deathEvidence
	// allPanickedSince is the time since which every available worker has
	// panicked at this step. It is 0 while another worker could still try.
	allPanickedSince time.Duration
	// failureReason is the message with which the job will be failed, or ""
	// while it may continue.
	failureReason      string
	lastRaftProposalAt time.Duration
}

// watchJobProgress keeps a crashLoopWatch for the current step of each active job.
// A job that has returned to the queue keeps its watch. When a job ends without
// finishing, the machines are forgiven the crashes at its last step.
func (d *Dispatcher) watchJobProgress(active []*api.JobRecord) {
	// A worker's last heartbeat may be slightly older than the step that killed it.
	progressAt := d.out.Now - maxFreshHeartbeatAge
	for _, r := range active {
		m := d.cfg.JobMachineOf(r.Submit.Job)
		if m == nil || m.trainState == nil || r.Ending != nil {
			continue
		}
		w := d.crashLoopWatchByJob[m.job.ID]
		if w == nil || w.step != m.trainState.Step() {
			w = &crashLoopWatch{step: m.trainState.Step(), blameSince: progressAt}
			d.crashLoopWatchByJob[m.job.ID] = w
		}
		// Feature extraction can take hours. While it advances, the job is
		// making progress, so lost workers do not count.
		if x := m.FeatureExtractionProgress(); isFeatureExtractionAhead(x, w.featureExtractionProgress) {
			w.featureExtractionProgress, w.blameSince = x, progressAt
		}
	}
	for id, w := range d.crashLoopWatchByJob {
		switch r := d.cfg.FSM.Job(id); {
		case r.GetPhase() == api.Phase_PHASE_FINISHED, !r.GetActive() && len(w.evidence.deaths) == 0:
			delete(d.crashLoopWatchByJob, id)
		case r == nil || r.Phase.Ended() || r.Ending != nil:
			delete(d.crashLoopWatchByJob, id)
			if !d.cfg.mutations.neverForgiveMachines {
				d.health.ForgiveCrashes(id, w.blameSince)
			}
		}
	}
}

// bannedWorkers returns the sorted IDs of the workers that must not get a job,
// because the job may kill them.
func (d *Dispatcher) bannedWorkers(job string) []string {
	if w := d.crashLoopWatchByJob[job]; w != nil {
		return w.evidence.bannedWorkerIDs
	}
	return nil
}

// failCrashLoopingJobs fails the jobs that make all their workers panic, or that
// keep killing workers at one step. It acts only on the leader.
func (d *Dispatcher) failCrashLoopingJobs() {
	if d.role != roleLeader || d.cfg.mutations.skipCrashLoopDetection {
		return
	}
	for id := range sortedKeys(d.crashLoopWatchByJob) {
		r, w, m := d.cfg.FSM.Job(id), d.crashLoopWatchByJob[id], d.cfg.JobMachineOf(id)
		hasYielded := m == nil && r.GetPhase() == api.Phase_PHASE_QUEUED
		awaitsWorkers := r != nil && m != nil && m.isAwaitingWorkerResults()
		if !hasYielded && !awaitsWorkers {
			w.allPanickedSince = 0
			continue
		}
		if w.failureReason == "" {
			w.failureReason = cmp.Or(d.failureReasonForPanics(r, w), d.failureReasonForDeaths(r, w))
		}
		if w.failureReason != "" {
			d.proposeJobFailure(r, w)
		}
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

// proposeJobFailure proposes that a job fails for its crash loop. The entry asks for
// a last checkpoint only if the leader's state includes all committed steps.
func (d *Dispatcher) proposeJobFailure(r *api.JobRecord, w *crashLoopWatch) {
	if w.lastRaftProposalAt > 0 && d.out.Now-w.lastRaftProposalAt < reproposeInterval {
		return
	}
	w.lastRaftProposalAt = d.out.Now
	d.out.Add(Propose{&api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: r.Submit.Job, Reason: w.failureReason, Save: uint64(w.step) >= r.Committed}}}})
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

// suitableWorkers returns the known workers that are in service, are fit for work
// and have enough memory for a job, in no particular order. It includes workers that
// are silent or backed off.
func (d *Dispatcher) suitableWorkers(r *api.JobRecord) (ids []string) {
	j := describeJob(r, nil)
	for id := range d.workers {
		if w := d.describeWorker(id); j.CanUse(&w) && !d.health.IsReplaced(id) && d.drainOf(id) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// anyWorkerCanCompute reports whether some live worker suits a job, is not banned
// from it, and has neither refused it nor panicked at its current step.
func (d *Dispatcher) anyWorkerCanCompute(r *api.JobRecord) bool {
	unable := slices.Concat(d.excludedWorkers(r), d.bannedWorkers(r.Submit.Job))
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

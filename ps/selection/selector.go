package selection

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

// A Role says whether a worker computes for its job. During a trial, the step
// time with the Active and OnTrial workers is compared with the earlier step
// time with the Active and [PausedForTrial] workers.
type Role string

const (
	// Joining is the role of a worker that is still loading the job, is
	// catching up after it has dropped out, or is waiting for a bandwidth probe
	// of its link.
	Joining Role = "joining"
	// Active is the role of a worker that computes micro-batches for the job.
	Active Role = "active"
	// OnTrial is the role of a worker that computes provisionally, until the
	// current trial shows whether steps are faster with it.
	OnTrial Role = "on_trial"
	// PausedForTrial is the role of a formerly active worker that the current trial
	// leaves out, to test whether steps are faster without it.
	PausedForTrial Role = "paused"
	// Spare is the role of a worker that has loaded the job but computes
	// nothing, until it is tried again or replaces a lost worker.
	Spare Role = "spare"
)

// A SpareReason says why a worker is a spare instead of computing. The zero value
// means that the worker has no such reason.
type SpareReason int

const (
	// NotNeeded means that the worker is a spare because the job already has as
	// many active workers as it can use.
	NotNeeded SpareReason = iota + 1
	// Partitioned means that the worker is a spare because it lacks direct
	// connections that an all-reduce needs.
	Partitioned
	// SlowLink means that the worker is a spare because its network link would
	// add more time to a step than its computation would save.
	SlowLink
	// SlowCores means that the worker is a spare because it computes much more
	// slowly than every active worker.
	SlowCores
	// SlowStateFetch means that the worker is a spare because it did not fetch the
	// training state in time for its trial.
	SlowStateFetch
	// NoSpeedup means that the worker is a spare because training steps were not
	// faster with it.
	NoSpeedup
)

// WorkerState holds a worker's role in its job. For a spare worker it also
// holds the reason, and the step times that the worker's last trial has
// measured.
type WorkerState struct {
	Role   Role
	Reason SpareReason
	// StepTimeWithWorker is the step time that was measured with this worker, in the
	// trial that made the worker a spare. It is 0 if there was no such
	// measurement.
	StepTimeWithWorker time.Duration
	// StepTimeWithoutWorker is the step time that was measured without this worker,
	// in the trial that made the worker a spare. It is 0 if there was no such
	// measurement.
	StepTimeWithoutWorker time.Duration
}

// A workerRoleRecord is the WorkerSelector's record of one worker process. The WorkerSelector
// replaces the record when the worker restarts or drops out.
type workerRoleRecord struct {
	WorkerState
	incarnation string
	// getsMicroBatches is true if the worker may currently be assigned
	// micro-batches. When a trial starts or ends, this flag lags behind the
	// worker's Role until all newly selected workers have the training state.
	getsMicroBatches bool
	// wasActiveBeforeDropout is true if the worker was active until it fell behind or
	// stopped sending heartbeats. Such a worker is readmitted even if its link
	// is slow.
	wasActiveBeforeDropout bool
	// minStepToRejoin is the step that a worker that has dropped out must reach
	// before it is readmitted. Without this check, the worker could seem to
	// keep up while it is still computing an old step.
	minStepToRejoin int
	// wasPartitioned is true if the worker lacked connections for an all-reduce
	// at the previous Update.
	wasPartitioned bool
	// demotedAt is the time at which the worker last lost a trial or was
	// released for having no micro-batches. The spares that were demoted
	// earliest are retried first.
	demotedAt time.Duration
}

func (t *workerRoleRecord) isActiveOrOnTrial() bool { return t.Role == Active || t.Role == OnTrial }

func (t *workerRoleRecord) computesOrIsSelected() bool {
	return t.getsMicroBatches || t.isActiveOrOnTrial()
}

// afterDropout returns the new record of a worker that has fallen behind or
// stopped sending heartbeats during the given step. A worker that was a spare
// before its trial becomes a spare again. Any other worker must catch up and
// join again.
func (t *workerRoleRecord) afterDropout(step int) *workerRoleRecord {
	if t.Reason != 0 {
		return &workerRoleRecord{WorkerState: WorkerState{Role: Spare, Reason: t.Reason}, incarnation: t.incarnation, demotedAt: t.demotedAt}
	}
	return &workerRoleRecord{WorkerState: WorkerState{Role: Joining}, incarnation: t.incarnation, wasActiveBeforeDropout: t.Role == Active, minStepToRejoin: step}
}

// Worker describes the current condition of one of the job's workers to the
// WorkerSelector.
type Worker struct {
	division.Worker
	Incarnation string
	// HasOrCanFetchTrainState is true if the worker has loaded the job, and either has the
	// training state or is able to fetch it.
	HasOrCanFetchTrainState bool
	// HasTrainState is true if the worker has the current training state, so that it
	// can compute at once.
	HasTrainState bool
	// TrainStateStep is the step of the worker's training state. For a spare without
	// a state it is the job's current step, because the spare would fetch the
	// current state.
	TrainStateStep int
	// AwaitsLinkProbe is true if the worker should not start computing yet,
	// because the bandwidth of its link is about to be measured.
	AwaitsLinkProbe bool
	// BestSecondsPerMicroBatch is the worker's shortest measured compute time
	// per micro-batch so far, or 0 if the worker was never measured.
	BestSecondsPerMicroBatch float64
	// SpeedIsGuess is true if the worker's compute speed was never measured, or
	// if the measurement has expired.
	SpeedIsGuess bool
	// HasNoMicroBatches is true if the worker is allowed to compute, but the leader's
	// current plan assigns it no micro-batches.
	HasNoMicroBatches bool
}

// JobView is the WorkerSelector's input: a snapshot of one job's workers, limits and
// progress.
type JobView struct {
	Now  time.Duration
	Step int
	// Workers lists all workers of the job, including spares, sorted by ID.
	Workers []Worker
	Batch   division.StepCostModel
	// MinWorkers is the number of workers that should compute even if fewer
	// workers would be as fast.
	MinWorkers int
	// MaxWorkers limits the number of workers that compute at the same time.
	MaxWorkers int
	// MaxUsefulWorkers is the number of workers that the job's micro-batches and
	// audits can keep busy. Further workers can only help by summing chunks in
	// the all-reduce.
	MaxUsefulWorkers int
	// AuditsEnabled is true if the job lets workers without micro-batches of their own
	// recompute other workers' gradients, to check those gradients.
	AuditsEnabled bool
	// RequiresLeaderReduce is true if the job cannot use an all-reduce, so that the
	// leader must sum the gradients whichever workers compute.
	RequiresLeaderReduce bool
	// StepsLeftInStage is the number of training steps that remain in the job's
	// current training stage.
	StepsLeftInStage int
	// LinkProbePending is true if bandwidth probes of the workers' links are pending. No
	// trial of another worker set is proposed meanwhile.
	LinkProbePending bool
}

// A WorkerSelector decides which of one job's workers compute, and holds the role of
// each worker. It belongs to the leader's state machine for that job, and is
// not safe for concurrent use. Its zero value is ready for use.
//
// After each Update, roleRecordsByWorkerID has exactly one entry for each of
// Workers. Workers have the roles OnTrial and [PausedForTrial] only while a trial runs.
type WorkerSelector struct {
	JobView
	roleRecordsByWorkerID map[string]*workerRoleRecord
	// baselineUsesLeaderReduce is true if, outside of trials, the leader sums
	// the gradients instead of an all-reduce. A trial can choose that when few
	// workers accept direct connections.
	baselineUsesLeaderReduce bool
	stageMeasurements
}

// State returns the role of the worker with the given ID, and the reason if the
// worker is a spare. An unknown worker has the role Joining.
func (s *WorkerSelector) State(workerID string) WorkerState {
	if tracker := s.roleRecordsByWorkerID[workerID]; tracker != nil {
		return tracker.WorkerState
	}
	return WorkerState{Role: Joining}
}

// MayCompute reports whether the worker with the given ID may currently be
// assigned micro-batches.
func (s *WorkerSelector) MayCompute(workerID string) bool {
	return s.roleRecordsByWorkerID[workerID] != nil && s.roleRecordsByWorkerID[workerID].getsMicroBatches
}

// PrefersLeaderReduce reports whether the leader should sum the gradients, even
// if the workers could run an all-reduce.
func (s *WorkerSelector) PrefersLeaderReduce() bool {
	if s.currentTrial != nil {
		return s.currentTrial.usesLeaderReduce
	}
	return s.baselineUsesLeaderReduce
}

// WorkersNeedingNoTrainState returns the workers that will not compute soon, and so need not
// keep the training state up to date. The fastest worker comes first.
func (s *WorkerSelector) WorkersNeedingNoTrainState() []Worker {
	full := s.countWithRole(Active, OnTrial) >= s.activeWorkerLimit()
	return s.rankByTimeForEvenShare(lists.Where(s.Workers, func(w Worker) bool {
		switch tracker := s.roleRecordsByWorkerID[w.ID]; {
		case tracker.computesOrIsSelected():
			return false
		case tracker.Role == Joining:
			cannotStartYet := full || w.AwaitsLinkProbe || w.HasSlowLink()
			return !w.HasTrainState && cannotStartYet
		case tracker.Role == PausedForTrial:
			return !s.currentTrial.pausedWorkersKeepState || !w.HasGoodConnectivity()
		}
		return true
	}))
}

func (s *WorkerSelector) activeWorkerLimit() int { return min(s.MaxUsefulWorkers, s.MaxWorkers) }

// workersWithRole returns the workers that have one of the given roles. It
// omits workers that have not loaded the job or have dropped out.
func (s *WorkerSelector) workersWithRole(roles ...Role) []Worker {
	return lists.Where(s.Workers, func(w Worker) bool {
		return w.HasOrCanFetchTrainState && slices.Contains(roles, s.roleRecordsByWorkerID[w.ID].Role)
	})
}

func (s *WorkerSelector) countWithRole(roles ...Role) (n int) {
	for i := range s.Workers {
		if w := &s.Workers[i]; w.HasOrCanFetchTrainState && slices.Contains(roles, s.roleRecordsByWorkerID[w.ID].Role) {
			n++
		}
	}
	return n
}

// Update gives the WorkerSelector a new snapshot of the job's workers, and adjusts
// their roles. It admits new workers, replaces lost workers with spares, and
// enforces the job's minimum and maximum worker counts. A new worker computes
// at once, unless its link is slow or about to be measured, or the job has
// enough workers.
func (s *WorkerSelector) Update(view JobView) {
	s.JobView = view
	lost := s.syncRoleRecords()
	if s.countWithRole(Active, OnTrial) > s.MaxWorkers {
		s.abortTrialAndDropBaseline()
		s.makeSpares(s.rankByTimeForEvenShare(s.workersWithRole(Active))[s.MaxWorkers:], NotNeeded)
	}
	replaced := s.admitWaitingWorkers()
	if missing := min(s.MinWorkers, s.MaxWorkers) - s.countWithRole(Active, OnTrial); lost > replaced || missing > 0 {
		for i, w := range s.rankByTimeForEvenShare(s.workersWithRole(Spare, Joining)) {
			hasProvenLink := w.HasGoodConnectivity() && !w.AwaitsLinkProbe
			replacesLostWorker := i < lost-replaced && hasProvenLink && s.countWithRole(Active) < s.activeWorkerLimit()
			if i < missing || replacesLostWorker {
				s.abortTrialAndDropBaseline()
				s.startComputing(w, Active)
			}
		}
	}
}

// HasGoodConnectivity reports whether the worker has a fast network link and all the
// connections that an all-reduce needs.
func (w Worker) HasGoodConnectivity() bool {
	return !w.HasSlowLink() && w.Reachability != division.Partitioned
}

// syncRoleRecords creates records for new and restarted workers, and resets or
// drops the records of workers that have dropped out. It ends a trial that
// those changes invalidate, and makes spares of newly partitioned workers if
// enough other workers remain. It returns the number of active or paused
// workers that were lost.
func (s *WorkerSelector) syncRoleRecords() (lostActiveCount int) {
	before := s.roleRecordsByWorkerID
	s.roleRecordsByWorkerID = make(map[string]*workerRoleRecord, len(s.Workers))
	var newlyPartitioned []Worker
	for _, w := range s.Workers {
		tracker := before[w.ID]
		if tracker == nil || tracker.incarnation != w.Incarnation {
			tracker = &workerRoleRecord{WorkerState: WorkerState{Role: Joining}, incarnation: w.Incarnation}
		} else if !w.HasOrCanFetchTrainState && (tracker.computesOrIsSelected() || tracker.Role == PausedForTrial) {
			tracker = tracker.afterDropout(s.Step)
		}
		if w.Reachability == division.Partitioned && !tracker.wasPartitioned {
			newlyPartitioned = append(newlyPartitioned, w)
		}
		s.roleRecordsByWorkerID[w.ID], tracker.wasPartitioned = tracker, w.Reachability == division.Partitioned
	}
	computingWorkerChanged := false
	for id, tracker := range before {
		if tracker != s.roleRecordsByWorkerID[id] {
			computingWorkerChanged = computingWorkerChanged || tracker.computesOrIsSelected()
			if tracker.Role == Active || tracker.Role == PausedForTrial {
				lostActiveCount++
			}
		}
	}
	if lostActiveCount > 0 {
		// The lost worker's replacement may be slower, and then more workers may help.
		s.saturationWorkerCount = 0
		s.abortTrialAndDropBaseline()
	} else if computingWorkerChanged {
		canContinueTrial := s.countWithRole(PausedForTrial) == 0 && s.countWithRole(OnTrial) > 0
		if s.currentTrial != nil && !canContinueTrial {
			s.endTrial(StepTiming{}, false)
		}
		s.enableSelectedWorkers()
	}
	if len(newlyPartitioned) > 0 && len(lists.Where(s.workersWithRole(Active, OnTrial), Worker.HasGoodConnectivity)) >= max(2, s.MinWorkers) {
		s.abortTrialAndDropBaseline()
		s.makeSpares(newlyPartitioned, Partitioned)
	}
	return lostActiveCount
}

// admitWaitingWorkers assigns a role to each joining worker that is ready for
// one, and to each spare whose reason for being a spare has ended. It returns
// the number of workers that start computing.
func (s *WorkerSelector) admitWaitingWorkers() (admitted int) {
	free := s.activeWorkerLimit() - s.countWithRole(Active, OnTrial, PausedForTrial)
	waiting := lists.Where(s.workersWithRole(Joining, Spare), func(w Worker) bool {
		switch s.roleRecordsByWorkerID[w.ID].Reason {
		case NotNeeded:
			return free > 0
		case SlowLink, Partitioned:
			return w.HasGoodConnectivity()
		}
		return s.roleRecordsByWorkerID[w.ID].Role == Joining && !w.AwaitsLinkProbe && w.TrainStateStep >= s.roleRecordsByWorkerID[w.ID].minStepToRejoin
	})
	for _, w := range s.rankByTimeForEvenShare(waiting) {
		switch {
		case w.HasSlowLink() && !s.roleRecordsByWorkerID[w.ID].wasActiveBeforeDropout:
			s.makeSpares([]Worker{w}, SlowLink)
		case admitted >= free:
			s.makeSpares([]Worker{w}, NotNeeded)
		default:
			s.startComputing(w, s.chooseRoleAndTrialForNewWorker())
			admitted++
		}
		if s.roleRecordsByWorkerID[w.ID].Role == Spare {
			s.nextSpareRetryAt = min(s.nextSpareRetryAt, s.Now+untriedSpareRetryDelay)
		}
	}
	return admitted
}

func (s *WorkerSelector) startComputing(w Worker, role Role) {
	tracker := s.roleRecordsByWorkerID[w.ID]
	tracker.WorkerState, tracker.getsMicroBatches, tracker.wasActiveBeforeDropout = WorkerState{Role: role}, true, false
}

func (s *WorkerSelector) makeSpares(workers []Worker, reason SpareReason) {
	for _, w := range workers {
		tracker := s.roleRecordsByWorkerID[w.ID]
		tracker.WorkerState, tracker.getsMicroBatches = WorkerState{Role: Spare, Reason: reason}, false
	}
}

// RecallSpares makes spare workers active because an active worker seems to
// hang. A spare with a slow link or missing connections is recalled only if the
// hanging worker would otherwise be the only active one.
func (s *WorkerSelector) RecallSpares() {
	s.abortTrialAndDropBaseline()
	active, spares := s.countWithRole(Active), s.rankByTimeForEvenShare(s.workersWithRole(Spare, Joining))
	for i, w := range spares[:min(len(spares), max(0, s.MaxWorkers-active))] {
		if w.HasGoodConnectivity() || active+i == 1 {
			s.startComputing(w, Active)
		}
	}
}

// ResetForNewStage discards all step-time measurements, because the job enters another
// training stage whose steps take a different time. All spares except the
// partitioned ones become joining workers again.
func (s *WorkerSelector) ResetForNewStage() {
	s.abortTrialAndDropBaseline()
	s.stageMeasurements = stageMeasurements{}
	for _, tracker := range s.roleRecordsByWorkerID {
		if tracker.Role == Spare && tracker.Reason != Partitioned {
			tracker.WorkerState, tracker.getsMicroBatches = WorkerState{Role: Joining}, false
		}
	}
}

// inactiveWorkerPenaltyFactor adds hysteresis to the ranking of workers. A worker that
// is not active ranks as this many times slower than it is. For a worker that
// must also fetch the training state, the factor applies twice.
const inactiveWorkerPenaltyFactor = 1.1

// rankByTimeForEvenShare returns the workers sorted fastest first, by the time that
// each would need for an even share of the micro-batches. That time includes
// the delay of a slow link, and a penalty for workers that are not active.
func (s *WorkerSelector) rankByTimeForEvenShare(workers []Worker) []Worker {
	share := s.Batch.LargestShareOfEvenSplit(max(1, min(s.activeWorkerLimit(), len(s.Workers))))
	return s.sortWithSwitchPenalty(workers, func(w Worker) float64 { return s.Batch.ComputePlusLinkDelaySeconds(w.Worker, share) })
}

func (s *WorkerSelector) sortWithSwitchPenalty(workers []Worker, seconds func(Worker) float64) []Worker {
	cost := func(w Worker) float64 {
		switch {
		case !w.HasTrainState:
			return inactiveWorkerPenaltyFactor * inactiveWorkerPenaltyFactor * seconds(w)
		case s.roleRecordsByWorkerID[w.ID].Role != Active:
			return inactiveWorkerPenaltyFactor * seconds(w)
		}
		return seconds(w)
	}
	return slices.SortedStableFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(cost(a), cost(b)) })
}

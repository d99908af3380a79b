package selection

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

// A Role says what a worker does in its job. A trial compares the Active and OnTrial workers with the
// Active and Paused ones.
type Role string

// These are the roles.
const (
	Joining Role = "joining"  // it loads the job, or waits for a probe of its link
	Active  Role = "active"   // it computes
	OnTrial Role = "on_trial" // it computes until the trial shows whether it helps
	Paused  Role = "paused"   // the trial leaves it out
	Spare   Role = "spare"    // it waits for its next trial
)

// A Reason says why a worker is a spare.
type Reason int

// These are the reasons.
const (
	NotNeeded   Reason = iota + 1 // the job cannot occupy more workers
	Partitioned                   // it lacks connections that an all-reduce needs
	SlowLink                      // its link costs more than its share saves
	SlowCores                     // it computes too slowly for a share
	SlowFetch                     // it did not get the state in time
	NoGain                        // steps were no shorter with it
)

// WorkerState is a worker's role, and the reason of a spare.
type WorkerState struct {
	Role                          Role
	Reason                        Reason
	StepTimeWith, StepTimeWithout time.Duration // the steps that its last trial has compared, or 0
}

type workerTracker struct {
	WorkerState
	incarnation      string
	getsMicroBatches bool          // it follows Role once all wanted workers have the state
	wasActive        bool          // it was active until it fell behind or silent
	rejoinStep       int           // the step that it must reach first: it may seem to keep up while it computes an old one
	wasPartitioned   bool          // as last seen
	demotedAt        time.Duration // when it last became a spare
}

func (t *workerTracker) isSelected() bool { return t.Role == Active || t.Role == OnTrial }

// afterDropout returns what a member becomes if it falls behind or silent in a step.
func (t *workerTracker) afterDropout(step int) *workerTracker {
	if t.Reason != 0 {
		return &workerTracker{WorkerState: WorkerState{Role: Spare, Reason: t.Reason}, incarnation: t.incarnation, demotedAt: t.demotedAt}
	}
	return &workerTracker{WorkerState: WorkerState{Role: Joining}, incarnation: t.incarnation, wasActive: t.Role == Active, rejoinStep: step}
}

// Worker is a worker of the job.
type Worker struct {
	division.Worker
	Incarnation              string
	Present                  bool    // it has loaded the job, and has the state or can fetch it
	Ready                    bool    // it has the state
	StateStep                int     // the step of its state; a worker without one can fetch the current one
	AwaitsLinkProbe          bool    // its link will soon be measured
	BestSecondsPerMicroBatch float64 // its lowest Each so far; 0 if it was never measured
	SpeedIsGuess             bool    // its speed is a guess, or has expired
	HasNoShare               bool    // the current plan gives it no micro-batches
}

// Cluster is what there is to choose from.
type Cluster struct {
	Now                    time.Duration
	Step                   int
	Workers                []Worker // sorted by ID
	Batch                  division.Batch
	MinWorkers, MaxWorkers int  // workers that compute
	UsefulWorkers          int  // workers that the micro-batches and audits can occupy; more can only add chunks
	Audits                 bool // workers without a share check the others' results
	LeaderSums             bool // the job cannot all-reduce
	StepsLeft              int  // in this stage
	Probing                bool // the links are about to be measured
}

// A Selector has the roles of one job's workers. Its zero value is ready for use.
type Selector struct {
	Cluster
	trackers            map[string]*workerTracker
	activeUseLeaderSums bool // the leader sums for the active workers, because few of them have open ports
	measurements
}

// State returns a worker's state.
func (s *Selector) State(id string) WorkerState {
	if m := s.trackers[id]; m != nil {
		return m.WorkerState
	}
	return WorkerState{Role: Joining}
}

// Computes reports whether a worker may be given micro-batches.
func (s *Selector) Computes(id string) bool {
	return s.trackers[id] != nil && s.trackers[id].getsMicroBatches
}

// PrefersLeaderSums reports whether the leader should sum the gradients, although the workers could.
func (s *Selector) PrefersLeaderSums() bool {
	if s.trial != nil {
		return s.trial.usesLeaderSums
	}
	return s.activeUseLeaderSums
}

// IdleWorkers returns the workers that need no state, the best first.
func (s *Selector) IdleWorkers() []Worker {
	full := s.countWithRole(Active, OnTrial) >= s.activeWorkerLimit()
	return s.rankByShareTime(lists.Where(s.Workers, func(w Worker) bool {
		switch m := s.trackers[w.ID]; {
		case m.getsMicroBatches || m.isSelected():
			return false
		case m.Role == Joining:
			return !w.Ready && (full || w.AwaitsLinkProbe || w.SlowLink())
		case m.Role == Paused:
			return !s.trial.pausedKeepState || !w.Usable()
		}
		return true
	}))
}

func (s *Selector) activeWorkerLimit() int { return min(s.UsefulWorkers, s.MaxWorkers) }

// workersWithRole returns the present workers that have one of some roles.
func (s *Selector) workersWithRole(roles ...Role) []Worker {
	return lists.Where(s.Workers, func(w Worker) bool { return w.Present && slices.Contains(roles, s.trackers[w.ID].Role) })
}

func (s *Selector) countWithRole(roles ...Role) (n int) {
	for i := range s.Workers {
		if w := &s.Workers[i]; w.Present && slices.Contains(roles, s.trackers[w.ID].Role) {
			n++
		}
	}
	return n
}

// Update takes the workers as they are now. Without evidence against it, a new worker computes at once.
func (s *Selector) Update(c Cluster) {
	s.Cluster = c
	lost := s.syncTrackers()
	if s.countWithRole(Active, OnTrial) > s.MaxWorkers {
		s.abortTrialAndDropBaseline()
		s.makeSpares(s.rankByShareTime(s.workersWithRole(Active))[s.MaxWorkers:], NotNeeded)
	}
	replaced := s.admitWaitingWorkers()
	if missing := min(s.MinWorkers, s.MaxWorkers) - s.countWithRole(Active, OnTrial); lost > replaced || missing > 0 {
		for i, w := range s.rankByShareTime(s.workersWithRole(Spare, Joining)) {
			replaces := i < lost-replaced && w.Usable() && !w.AwaitsLinkProbe && s.countWithRole(Active) < s.activeWorkerLimit()
			if i < missing || replaces {
				s.abortTrialAndDropBaseline()
				s.startComputing(w, Active)
			}
		}
	}
}

// Usable reports whether a worker has a fast link, and the connections for an all-reduce.
func (w Worker) Usable() bool { return !w.SlowLink() && w.Reachability != division.Partitioned }

// syncTrackers adds and removes members, and returns the number of active workers that are lost.
func (s *Selector) syncTrackers() (lost int) {
	before := s.trackers
	s.trackers = make(map[string]*workerTracker, len(s.Workers))
	var newlyPartitioned []Worker
	for _, w := range s.Workers {
		m := before[w.ID]
		if m == nil || m.incarnation != w.Incarnation {
			m = &workerTracker{WorkerState: WorkerState{Role: Joining}, incarnation: w.Incarnation}
		} else if !w.Present && (m.getsMicroBatches || m.isSelected() || m.Role == Paused) {
			m = m.afterDropout(s.Step)
		}
		if w.Reachability == division.Partitioned && !m.wasPartitioned {
			newlyPartitioned = append(newlyPartitioned, w)
		}
		s.trackers[w.ID], m.wasPartitioned = m, w.Reachability == division.Partitioned
	}
	disturbed := false
	for id, m := range before {
		if m != s.trackers[id] {
			disturbed = disturbed || m.getsMicroBatches || m.isSelected()
			if m.Role == Active || m.Role == Paused {
				lost++
			}
		}
	}
	if lost > 0 {
		s.abortTrialAndDropBaseline()
	} else if disturbed {
		if s.trial != nil && (s.countWithRole(Paused) > 0 || s.countWithRole(OnTrial) == 0) {
			s.endTrial(StepTiming{}, false)
		}
		s.enableSelectedWorkers()
	}
	if len(newlyPartitioned) > 0 && len(lists.Where(s.workersWithRole(Active, OnTrial), Worker.Usable)) >= max(2, s.MinWorkers) {
		s.abortTrialAndDropBaseline()
		s.makeSpares(newlyPartitioned, Partitioned)
	}
	return lost
}

// admitWaitingWorkers gives a role to new workers, and to spares whose reason has ended. It returns how many begin to
// compute.
func (s *Selector) admitWaitingWorkers() (admitted int) {
	free := s.activeWorkerLimit() - s.countWithRole(Active, OnTrial, Paused)
	waiting := lists.Where(s.workersWithRole(Joining, Spare), func(w Worker) bool {
		switch s.trackers[w.ID].Reason {
		case NotNeeded:
			return free > 0
		case SlowLink, Partitioned:
			return w.Usable()
		}
		return s.trackers[w.ID].Role == Joining && !w.AwaitsLinkProbe && w.StateStep >= s.trackers[w.ID].rejoinStep
	})
	for _, w := range s.rankByShareTime(waiting) {
		switch {
		case w.SlowLink() && !s.trackers[w.ID].wasActive:
			s.makeSpares([]Worker{w}, SlowLink)
		case admitted >= free:
			s.makeSpares([]Worker{w}, NotNeeded)
		default:
			s.startComputing(w, s.prepareForNewWorker())
			admitted++
		}
		if s.trackers[w.ID].Role == Spare {
			s.nextRetryAt = min(s.nextRetryAt, s.Now+firstRetryDelay)
		}
	}
	return admitted
}

func (s *Selector) startComputing(w Worker, role Role) {
	m := s.trackers[w.ID]
	m.WorkerState, m.getsMicroBatches, m.wasActive = WorkerState{Role: role}, true, false
}

func (s *Selector) makeSpares(workers []Worker, why Reason) {
	for _, w := range workers {
		m := s.trackers[w.ID]
		m.WorkerState, m.getsMicroBatches = WorkerState{Role: Spare, Reason: why}, false
	}
}

// RecallSpares makes spares active, because a worker hangs. Those with a bad link come only if that worker is alone.
func (s *Selector) RecallSpares() {
	s.abortTrialAndDropBaseline()
	active, spares := s.countWithRole(Active), s.rankByShareTime(s.workersWithRole(Spare, Joining))
	for i, w := range spares[:min(len(spares), max(0, s.MaxWorkers-active))] {
		if w.Usable() || active+i == 1 {
			s.startComputing(w, Active)
		}
	}
}

// Reset forgets all measurements, because another stage begins. The spares join again.
func (s *Selector) Reset() {
	s.abortTrialAndDropBaseline()
	s.measurements = measurements{}
	for _, m := range s.trackers {
		if m.Role == Spare && m.Reason != Partitioned {
			m.WorkerState, m.getsMicroBatches = WorkerState{Role: Joining}, false
		}
	}
}

// A worker that would have to begin, or to fetch the state, ranks as this much slower.
const switchPenaltyFactor = 1.1

// rankByShareTime sorts workers by their time for an even share, with the delay of their links.
func (s *Selector) rankByShareTime(workers []Worker) []Worker {
	share := s.Batch.EvenShare(max(1, min(s.activeWorkerLimit(), len(s.Workers))))
	return s.sortWithSwitchPenalty(workers, func(w Worker) float64 { return s.Batch.SecondsWithLinkDelay(w.Worker, share) })
}

func (s *Selector) sortWithSwitchPenalty(workers []Worker, seconds func(Worker) float64) []Worker {
	cost := func(w Worker) float64 {
		switch {
		case !w.Ready:
			return switchPenaltyFactor * switchPenaltyFactor * seconds(w)
		case s.trackers[w.ID].Role != Active:
			return switchPenaltyFactor * seconds(w)
		}
		return seconds(w)
	}
	return slices.SortedStableFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(cost(a), cost(b)) })
}

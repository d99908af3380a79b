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

// State is a worker's role, and the reason of a spare.
type State struct {
	Role                          Role
	Reason                        Reason
	StepTimeWith, StepTimeWithout time.Duration // the steps that its last trial has compared, or 0
}

type member struct {
	State
	incarnation string
	computes    bool          // it follows Role once all wanted workers have the state
	returns     bool          // it was active until it fell behind or silent
	returnsAt   int           // the step that it must reach first: it may seem to keep up while it computes an old one
	cutOff      bool          // as last seen
	triedAt     time.Duration // when it last became a spare
}

func (m *member) wanted() bool { return m.Role == Active || m.Role == OnTrial }

// absent returns what a member becomes if it falls behind or silent in a step.
func (m *member) absent(step int) *member {
	if m.Reason != 0 {
		return &member{State: State{Role: Spare, Reason: m.Reason}, incarnation: m.incarnation, triedAt: m.triedAt}
	}
	return &member{State: State{Role: Joining}, incarnation: m.incarnation, returns: m.Role == Active, returnsAt: step}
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
	members map[string]*member
	central bool // the leader sums for the active workers, because few of them have open ports
	measurements
}

// State returns a worker's state.
func (s *Selector) State(id string) State {
	if m := s.members[id]; m != nil {
		return m.State
	}
	return State{Role: Joining}
}

// Computes reports whether a worker may be given micro-batches.
func (s *Selector) Computes(id string) bool { return s.members[id] != nil && s.members[id].computes }

// PrefersLeaderSums reports whether the leader should sum the gradients, although the workers could.
func (s *Selector) PrefersLeaderSums() bool {
	if s.trial != nil {
		return s.trial.central
	}
	return s.central
}

// IdleWorkers returns the workers that need no state, the best first.
func (s *Selector) IdleWorkers() []Worker {
	full := s.count(Active, OnTrial) >= s.room()
	return s.ranked(lists.Where(s.Workers, func(w Worker) bool {
		switch m := s.members[w.ID]; {
		case m.computes || m.wanted():
			return false
		case m.Role == Joining:
			return !w.Ready && (full || w.AwaitsLinkProbe || w.SlowLink())
		case m.Role == Paused:
			return !s.trial.keepsStates || !w.Usable()
		}
		return true
	}))
}

func (s *Selector) room() int { return min(s.UsefulWorkers, s.MaxWorkers) }

// with returns the present workers that have one of some roles.
func (s *Selector) with(roles ...Role) []Worker {
	return lists.Where(s.Workers, func(w Worker) bool { return w.Present && slices.Contains(roles, s.members[w.ID].Role) })
}

func (s *Selector) count(roles ...Role) (n int) {
	for i := range s.Workers {
		if w := &s.Workers[i]; w.Present && slices.Contains(roles, s.members[w.ID].Role) {
			n++
		}
	}
	return n
}

// Update takes the workers as they are now. Without evidence against it, a new worker computes at once.
func (s *Selector) Update(c Cluster) {
	s.Cluster = c
	lost := s.track()
	if s.count(Active, OnTrial) > s.MaxWorkers {
		s.forget()
		s.dismiss(s.ranked(s.with(Active))[s.MaxWorkers:], NotNeeded)
	}
	replaced := s.admit()
	if lacking := min(s.MinWorkers, s.MaxWorkers) - s.count(Active, OnTrial); lost > replaced || lacking > 0 {
		for i, w := range s.ranked(s.with(Spare, Joining)) {
			replaces := i < lost-replaced && w.Usable() && !w.AwaitsLinkProbe && s.count(Active) < s.room()
			if i < lacking || replaces {
				s.forget()
				s.enlist(w, Active)
			}
		}
	}
}

// Usable reports whether a worker has a fast link, and the connections for an all-reduce.
func (w Worker) Usable() bool { return !w.SlowLink() && w.Reachability != division.Partitioned }

// track adds and removes members, and returns the number of active workers that are lost.
func (s *Selector) track() (lost int) {
	before := s.members
	s.members = make(map[string]*member, len(s.Workers))
	var cutOff []Worker
	for _, w := range s.Workers {
		m := before[w.ID]
		if m == nil || m.incarnation != w.Incarnation {
			m = &member{State: State{Role: Joining}, incarnation: w.Incarnation}
		} else if !w.Present && (m.computes || m.wanted() || m.Role == Paused) {
			m = m.absent(s.Step)
		}
		if w.Reachability == division.Partitioned && !m.cutOff {
			cutOff = append(cutOff, w)
		}
		s.members[w.ID], m.cutOff = m, w.Reachability == division.Partitioned
	}
	disturbed := false
	for id, m := range before {
		if m != s.members[id] {
			disturbed = disturbed || m.computes || m.wanted()
			if m.Role == Active || m.Role == Paused {
				lost++
			}
		}
	}
	if lost > 0 {
		s.forget()
	} else if disturbed {
		if s.trial != nil && (s.count(Paused) > 0 || s.count(OnTrial) == 0) {
			s.conclude(StepTiming{}, false)
		}
		s.hurry()
	}
	if len(cutOff) > 0 && len(lists.Where(s.with(Active, OnTrial), Worker.Usable)) >= max(2, s.MinWorkers) {
		s.forget()
		s.dismiss(cutOff, Partitioned)
	}
	return lost
}

// admit gives a role to new workers, and to spares whose reason has ended. It returns how many begin to
// compute.
func (s *Selector) admit() (admitted int) {
	free := s.room() - s.count(Active, OnTrial, Paused)
	waiting := lists.Where(s.with(Joining, Spare), func(w Worker) bool {
		switch s.members[w.ID].Reason {
		case NotNeeded:
			return free > 0
		case SlowLink, Partitioned:
			return w.Usable()
		}
		return s.members[w.ID].Role == Joining && !w.AwaitsLinkProbe && w.StateStep >= s.members[w.ID].returnsAt
	})
	for _, w := range s.ranked(waiting) {
		switch {
		case w.SlowLink() && !s.members[w.ID].returns:
			s.dismiss([]Worker{w}, SlowLink)
		case admitted >= free:
			s.dismiss([]Worker{w}, NotNeeded)
		default:
			s.enlist(w, s.welcome())
			admitted++
		}
		if s.members[w.ID].Role == Spare {
			s.retryAt = min(s.retryAt, s.Now+firstRetry)
		}
	}
	return admitted
}

func (s *Selector) enlist(w Worker, role Role) {
	m := s.members[w.ID]
	m.State, m.computes, m.returns = State{Role: role}, true, false
}

func (s *Selector) dismiss(workers []Worker, why Reason) {
	for _, w := range workers {
		m := s.members[w.ID]
		m.State, m.computes = State{Role: Spare, Reason: why}, false
	}
}

// RecallSpares makes spares active, because a worker hangs. Those with a bad link come only if that worker is alone.
func (s *Selector) RecallSpares() {
	s.forget()
	active, spares := s.count(Active), s.ranked(s.with(Spare, Joining))
	for i, w := range spares[:min(len(spares), max(0, s.MaxWorkers-active))] {
		if w.Usable() || active+i == 1 {
			s.enlist(w, Active)
		}
	}
}

// Reset forgets all measurements, because another stage begins. The spares join again.
func (s *Selector) Reset() {
	s.forget()
	s.measurements = measurements{}
	for _, m := range s.members {
		if m.Role == Spare && m.Reason != Partitioned {
			m.State, m.computes = State{Role: Joining}, false
		}
	}
}

// A worker that would have to begin, or to fetch the state, ranks as this much slower.
const changePenalty = 1.1

// ranked sorts workers by their time for an even share, with the delay of their links.
func (s *Selector) ranked(workers []Worker) []Worker {
	share := s.Batch.EvenShare(max(1, min(s.room(), len(s.Workers))))
	return s.sortedBy(workers, func(w Worker) float64 { return s.Batch.Takes(w.Worker, share) })
}

func (s *Selector) sortedBy(workers []Worker, seconds func(Worker) float64) []Worker {
	cost := func(w Worker) float64 {
		switch {
		case !w.Ready:
			return changePenalty * changePenalty * seconds(w)
		case s.members[w.ID].Role != Active:
			return changePenalty * seconds(w)
		}
		return seconds(w)
	}
	return slices.SortedStableFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(cost(a), cost(b)) })
}

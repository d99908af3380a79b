package allocator

import (
	"cmp"
	"slices"
)

// shares finds out how many workers each job gets.
type shares struct {
	Cluster
	claims []*claim // by priority and turn
	byID   map[string]*claim
	owners []*group
	chosen []*claim // those with workers, in the order in which they got them
	seats  matching // proves that the workers suit the shares so far
	memory int64    // bytes that the chosen jobs need together
}

// claim is a job and its share so far.
type claim struct {
	*Job
	owner, sweep *group
	line         int // its index in shares.claims
	has, gets    int // workers
	urgent       bool
	due          bool // it may take workers from jobs whose turn is later
	closed       bool // it gets no more
	lacksMemory  bool
}

// group is an owner, a sweep, or a job outside of sweeps.
type group struct {
	claims []*claim
	gets   int
}

func newShares(c Cluster) *shares {
	s := &shares{Cluster: c, byID: map[string]*claim{}, seats: newMatching(c.Workers)}
	owners, sweeps := map[string]*group{}, map[string]*group{}
	for _, j := range c.Jobs {
		if c.Mutations.NoPriority {
			j.Priority = 0
		}
		if c.Mutations.NoOwners {
			j.Owner = ""
		}
		if owners[j.Owner] == nil {
			owners[j.Owner] = &group{}
			s.owners = append(s.owners, owners[j.Owner])
		}
		if j.Sweep == "" || sweeps[j.Sweep] == nil {
			sweeps[j.Sweep] = &group{}
		}
		// A leaving job computes only steps that were lost. Others may wait for its memory.
		own := &claim{Job: &j, owner: owners[j.Owner], sweep: sweeps[j.Sweep], closed: j.UsefulWorkers == 0, urgent: j.Leaving && !c.Mutations.NoUrgency}
		s.claims, own.owner.claims, s.byID[j.ID] = append(s.claims, own), append(own.owner.claims, own), own
	}
	for _, w := range c.Workers {
		if j := s.byID[w.Job]; j != nil && j.takes(&w) {
			j.has++
		}
	}
	s.lineUp()
	return s
}

// lineUp sorts the claims. Jobs end at different times, so one that needs several workers would
// never find them idle. Once it is the first that waits, it takes them from later jobs.
func (s *shares) lineUp() {
	slices.SortFunc(s.claims, func(a, b *claim) int {
		return cmp.Or(b.Priority-a.Priority,
			cmp.Compare(a.QueuePosition.Behind, b.QueuePosition.Behind), cmp.Compare(a.QueuePosition.Lap, b.QueuePosition.Lap), cmp.Compare(a.QueuePosition.Number, b.QueuePosition.Number))
	})
	found := s.Mutations.NoClaim
	for i, j := range s.claims {
		j.line = i
		if !found && !j.closed && j.has < j.MinWorkers && s.able(j) >= j.MinWorkers {
			found, j.due = true, j.MinWorkers > 1
		}
	}
}

// able counts the workers that could compute for a job.
func (s *shares) able(j *claim) (n int) {
	for i := range s.Workers {
		if j.takes(&s.Workers[i]) {
			n++
		}
	}
	return n
}

// fill gives out the workers.
func (s *shares) fill() {
	for s.seats.free > 0 {
		j := s.next()
		if j == nil {
			return
		}
		n := 0
		if j.gets == 0 {
			n = s.begin(j)
		} else if s.seats.add(j) {
			n = 1
		}
		j.gets, j.owner.gets, j.sweep.gets = j.gets+n, j.owner.gets+n, j.sweep.gets+n
		j.closed = n == 0 || j.gets >= j.UsefulWorkers
		if j.gets == 0 && s.Mutations.NoPassing {
			return
		}
	}
}

// begin gives a job its memory and its first workers, or nothing. It returns their number.
func (s *shares) begin(j *claim) (n int) {
	if j.lacksMemory = s.memory+j.Memory > s.ReplicaMemory; j.lacksMemory {
		return 0
	}
	for n < j.InitialWorkers && s.seats.add(j) {
		n++
	}
	if n < j.MinWorkers {
		s.seats.remove(j)
		return 0
	}
	s.chosen, s.memory = append(s.chosen, j), s.memory+j.Memory
	return n
}

// next returns the job that gets the next worker, or nil.
func (s *shares) next() (next *claim) {
	for _, o := range s.owners {
		var own *claim
		for _, j := range o.claims {
			if !j.closed && (own == nil || j.before(own, cmp.Or(j.sweep.gets-own.sweep.gets, j.gets-own.gets))) {
				own = j
			}
		}
		if own != nil && (next == nil || own.before(next, o.gets-next.owner.gets)) {
			next = own
		}
	}
	return next
}

// before reports whether j is served before o. ahead is how many more workers its side has.
func (j *claim) before(o *claim, ahead int) bool {
	switch {
	case j.urgent != o.urgent:
		return j.urgent
	case j.Priority != o.Priority:
		return j.Priority > o.Priority
	case ahead != 0:
		return ahead < 0
	case j.keeps() != o.keeps():
		return j.keeps()
	case j.gain() != o.gain():
		return j.gain() > o.gain()
	}
	return j.line < o.line
}

func (j *claim) keeps() bool { return j.has > j.gets && j.has >= j.MinWorkers || j.due && j.gets == 0 }

// gain is the share of a step's time that one more worker saves at best (Amdahl, 1967).
func (j *claim) gain() float64 {
	if j.gets == 0 {
		return 1
	}
	return j.ComputeFraction / float64(j.gets+1)
}

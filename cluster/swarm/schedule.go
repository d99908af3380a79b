package swarm

import (
	"slices"
	"time"

	"convoy/api"
)

const (
	tickEvery = 25 * time.Millisecond
	// ownLanes is how many timely pieces the coordinator sends at a time.
	ownLanes = 3
	// maxOwnSetbacks limits how much its patience grows while they are late.
	maxOwnSetbacks = 8
	// The coordinator sends any piece while there are more than maxLoad receivers for each usable source.
	maxLoad = 4
	// maxTried limits the members whose pieces one search compares. The next search goes on with others.
	maxTried = 32
	// maxComputing limits the sources that have not joined.
	maxComputing = 32
)

// A schedule decides who sends which piece to whom. It is pure: the caller sets now before each call,
// calls tick every tickEvery while any member lacks pieces, and carries out the orders.
type schedule struct {
	now    time.Duration
	orders []*transfer // not carried out yet

	members []*member
	next    int // the member with which the next search begins
	all     set
	copies  []int // of each piece, that have been ordered
	largest int   // bytes of a piece
	lastID  uint64
	usual   time.Duration // of a transfer; 0 before the first
	jitter  time.Duration // the longest recent transfer between fast links, as on machines whose cores are busy

	own         int           // timely transfers from the coordinator
	ownSetbacks int           // its late ones since the last timely one
	ownTook     time.Duration // its last one
	trials      int           // see mayBeFaster
	ownIdle     bool          // its last search found nothing to send

	// survey computes these, and order adds to the sets.
	covered, coveredByProven set  // pieces that a usable source has, or will soon have
	relays                   bool // some usable source lacks pieces
	overloaded               bool // see maxLoad
}

// add appends a piece.
func (s *schedule) add(bytes int) {
	piece := len(s.copies)
	s.all.add(piece)
	s.copies, s.largest = append(s.copies, 0), max(s.largest, bytes)
	for _, m := range s.members {
		m.wanted.add(piece)
		m.missing++
	}
	s.ownIdle = false
	s.seed()
}

// find returns the member that has a worker's name, or nil.
func (s *schedule) find(worker string) *member {
	if i := slices.IndexFunc(s.members, func(m *member) bool { return m.Worker == worker }); i >= 0 {
		return s.members[i]
	}
	return nil
}

// hold adds workers that have all pieces without having joined.
func (s *schedule) hold(sources []Source) {
	room := maxComputing
	for _, m := range s.members {
		if m.computing {
			room--
		}
	}
	for _, from := range sources {
		if room > 0 && from.Address != "" && s.find(from.Worker) == nil {
			s.members = append(s.members, &member{Source: from, computing: true, has: slices.Clone(s.all)})
			room--
		}
	}
}

// join adds a worker without pieces. It replaces a source of its name.
func (s *schedule) join(who Source) *member {
	if before := s.find(who.Worker); before != nil && before.missing == 0 {
		s.leave(before)
	}
	m := &member{Source: who, wanted: slices.Clone(s.all), missing: len(s.copies)}
	s.members = append(s.members, m)
	s.survey()
	s.feed(m, nil)
	s.seed()
	return m
}

// leave removes a member. The next tick replaces what it was to give.
func (s *schedule) leave(m *member) {
	s.abandon(m)
	m.gone = true
	s.members = slices.DeleteFunc(s.members, func(other *member) bool { return other == m })
}

// abandon ends the transfers to a member that will report no more.
func (s *schedule) abandon(m *member) {
	for len(m.incoming) > 0 {
		s.end(m.incoming[0])
	}
}

// report takes the outcome of a transfer to m, and reports whether there was such a transfer.
func (s *schedule) report(m *member, id uint64, outcome api.PieceOutcome) bool {
	i := slices.IndexFunc(m.incoming, func(t *transfer) bool { return t.id == id })
	if i < 0 || m.incoming[i].from == nil && outcome != api.PieceOutcome_PIECE_OUTCOME_ARRIVED && outcome != api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN {
		return false
	}
	t := m.incoming[i]
	s.end(t)
	switch outcome {
	case api.PieceOutcome_PIECE_OUTCOME_ARRIVED:
		s.arrived(t)
	case api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN:
	case api.PieceOutcome_PIECE_OUTCOME_GONE:
		s.lost(t.from)
	case api.PieceOutcome_PIECE_OUTCOME_WRONG:
		t.from.Address = ""
	default:
		if t.from.proven() {
			m.failures++
		}
		m.setBack()
		t.from.rest(s.now, failedRest)
	}
	if !m.has.has(t.piece) && m.copiesOf(t.piece) == 0 {
		m.wanted.add(t.piece)
	}
	m.hedge()
	s.seed() // first, because new pieces are the rarest
	s.feed(m, t.from)
	s.seedTo(m)
	s.offer(m)
	if t.from != nil {
		s.offer(t.from)
	}
	return true
}

// lost takes a source that has given up its pieces. Computing workers all do that at the end of a step.
func (s *schedule) lost(from *member) {
	for _, m := range s.members {
		if m == from || from.computing && m.computing {
			m.Address = ""
		}
	}
	if from.computing {
		s.survey()
	}
}

func (s *schedule) arrived(t *transfer) {
	m, took := t.to, s.now-t.begun
	if !m.has.has(t.piece) {
		m.has.add(t.piece)
		m.wanted.remove(t.piece)
		m.missing--
	}
	if s.measure(t); took > s.patience() {
		if !t.late {
			m.suspect(t.from)
		}
		if t.from != nil && s.fast(m.bestIn) && !s.fast(t.from.bestOut) {
			t.from.rest(s.now, lateRest)
		}
		return
	}
	if took > s.patience()/2 { // a link near the limit must not count as slow and as good in turn
		return
	}
	if t.late { // the patience has grown since
		m.suspects = slices.DeleteFunc(m.suspects, func(from *member) bool { return from == t.from })
	}
	m.timely(s.now)
	if t.from == nil {
		s.ownSetbacks = 0
	} else {
		t.from.credit = min(t.from.credit+1, maxCredit)
		t.from.rests, m.failures = 0, 0
	}
}

// tick finds the late transfers, and uses all free lanes.
func (s *schedule) tick() {
	patience := s.patience()
	for _, m := range s.members {
		for _, t := range m.incoming {
			limit := patience
			if t.from == nil { // if its own link is the slow one, more transfers would not help
				limit *= time.Duration(1 + s.ownSetbacks)
			}
			if !t.late && s.now-t.begun > limit {
				s.markLate(t)
			}
		}
		m.hedge()
	}
	s.survey()
	for _, m := range s.members {
		s.feed(m, nil)
		s.rescue(m)
	}
	s.seed()
}

func (s *schedule) markLate(t *transfer) {
	s.count(t, -1)
	t.late = true
	s.count(t, 1)
	t.to.suspect(t.from)
	t.to.setBack()
	if t.from == nil {
		s.ownSetbacks = min(s.ownSetbacks+1, maxOwnSetbacks)
	}
}

// survey finds out what the usable sources can give.
func (s *schedule) survey() {
	clear(s.covered)
	clear(s.coveredByProven)
	sources, receivers := 0, 0
	s.relays, s.ownIdle = false, false
	for _, m := range s.members {
		if m.missing > 0 {
			receivers++
		}
		if !m.usable(s.now) {
			continue
		}
		sources, s.relays = sources+1, s.relays || m.missing > 0
		if s.covered.addAll(m.has); m.proven() {
			s.coveredByProven.addAll(m.has)
		}
		for _, t := range m.incoming {
			s.cover(t)
		}
	}
	s.overloaded = receivers > maxLoad*sources
}

// cover notes that the receiver of a transfer will soon have its piece for others.
func (s *schedule) cover(t *transfer) {
	if t.late || !t.to.usable(s.now) {
		return
	}
	if s.covered.add(t.piece); t.to.proven() {
		s.coveredByProven.add(t.piece)
	}
}

// search calls try for the members that suit, each time beginning with others, until it returns false.
func (s *schedule) search(suits, try func(*member) bool) {
	for left, tried := len(s.members), 0; left > 0 && tried < maxTried; left-- {
		s.next = (s.next + 1) % len(s.members)
		if m := s.members[s.next]; suits(m) {
			tried++
			if !try(m) {
				return
			}
		}
	}
}

// feed fills the lanes of a receiver. It stays with its last source, to which it has a connection, but
// spreads its load over the computing ones.
func (s *schedule) feed(m, last *member) {
	if last != nil && !last.computing {
		s.pair(last, m)
	}
	if m.canReceive() && !m.wanted.empty() {
		s.search(func(from *member) bool { return from.canSend(s.now) }, func(from *member) bool {
			s.pair(from, m)
			return m.canReceive()
		})
	}
}

// offer fills the lanes of a source.
func (s *schedule) offer(from *member) {
	if from.canSend(s.now) {
		s.search((*member).canReceive, func(m *member) bool {
			s.pair(from, m)
			return from.canSend(s.now)
		})
	}
}

// pair orders a piece from one member for another, if there is one.
func (s *schedule) pair(from, to *member) {
	if from.canSend(s.now) && to.canReceive() && to.accepts(from) {
		s.order(from, to, from.has, nil)
	}
}

// seed fills the coordinator's lanes.
func (s *schedule) seed() {
	for left := len(s.members); left > 0 && s.own < ownLanes && !s.ownIdle; left-- {
		s.next = (s.next + 1) % len(s.members)
		if s.seedTo(s.members[s.next]) {
			left = len(s.members) + 1
		}
	}
	s.ownIdle = s.own < ownLanes
}

// seedTo orders a piece from the coordinator that m cannot expect from a worker, and reports whether
// it did.
func (s *schedule) seedTo(m *member) bool {
	switch {
	case s.own >= ownLanes || !m.canReceive() || !m.accepts(nil):
		return false
	case s.overloaded || m.cutOff():
		return s.order(nil, m, s.all, nil)
	case s.mayBeFaster(m) && !m.wanted.empty():
		s.trials++
		return s.order(nil, m, s.all, nil)
	case m.cautious():
		return s.order(nil, m, s.all, s.coveredByProven)
	case s.relays && !m.usable(s.now): // it could not pass the piece on
		return false
	}
	return s.order(nil, m, s.all, s.covered)
}

// mayBeFaster reports whether the coordinator should try a piece, because it is idle and the usual transfer
// is slow. Otherwise a swarm whose only sources are slow would find them usual. Trials cost
// about an eighth of a copy at most.
func (s *schedule) mayBeFaster(m *member) bool {
	slowLink := m.slow && !s.fast(m.bestIn)
	return s.own == 0 && s.trials <= len(s.copies)/8 && !slowLink && lateFactor*s.usual > s.leastPatience() && s.usual > s.ownTook+s.ownTook/4
}

// rescue orders a late piece from the coordinator, if only its late source has it.
func (s *schedule) rescue(m *member) {
	for _, t := range m.incoming {
		elsewhere := func(from *member) bool { return from.has.has(t.piece) && from.usable(s.now) && m.accepts(from) }
		if t.from != nil && m.wanted.has(t.piece) && s.own < ownLanes && m.canReceive() && m.accepts(nil) && !slices.ContainsFunc(s.members, elsewhere) {
			s.begin(nil, m, t.piece)
		}
	}
}

// order begins the transfer of the rarest wanted piece that is in one set and not in another, and
// reports whether there is one.
func (s *schedule) order(from, to *member, in, notIn set) bool {
	rarest := -1
	for piece := range to.wanted.among(in, notIn) {
		if rarest < 0 || s.copies[piece] < s.copies[rarest] {
			rarest = piece
		}
	}
	if rarest >= 0 {
		s.begin(from, to, rarest)
	}
	return rarest >= 0
}

func (s *schedule) begin(from, to *member, piece int) {
	s.lastID++
	t := &transfer{id: s.lastID, piece: piece, from: from, to: to, begun: s.now}
	t.aside = to.slow && from != nil && from.proven() && !from.computing && from.sendingLate < maxTransfers
	to.incoming, s.orders = append(to.incoming, t), append(s.orders, t)
	to.wanted.remove(piece)
	s.copies[piece]++
	s.count(t, 1)
	s.cover(t)
}

func (s *schedule) end(t *transfer) {
	t.to.incoming = slices.DeleteFunc(t.to.incoming, func(other *transfer) bool { return other == t })
	s.count(t, -1)
}

// count adds n to the transfers of t's kind at its source.
func (s *schedule) count(t *transfer, n int) {
	switch {
	case t.from == nil && t.late:
	case t.from == nil:
		s.own += n
	case t.late || t.aside:
		t.from.sendingLate += n
	default:
		t.from.sending += n
	}
}

package swarm

import (
	"slices"
	"time"
)

const (
	// A member receives lanes pieces at a time, and sends as many. Late transfers do not count, up to
	// maxTransfers at a receiver and maxCallers at a source.
	lanes, maxTransfers = 2, 4
	// A source earns a credit for each timely transfer, up to maxCredit. A late one halves them, and costs lateCost.
	maxCredit, lateCost = 8, 2
	// A source rests if it fails or is in debt. Each rest is twice as long as the one before, until it is
	// timely again.
	failedRest, lateRest = 5 * time.Second, 500 * time.Millisecond
	// A receiver's caution rises by setback with each late or failed transfer, and falls by one with
	// each timely one. Above setback, it tries only one unproven source at a time.
	setback = 8
	// maxFailures is the number of proven sources that fail a receiver before it counts as cut off.
	maxFailures = 3
)

// A Source is a worker that may be asked for pieces.
type Source struct {
	Worker  string
	Address string // of its port for peers, or ""
}

// A member is a worker in a schedule, with what its transfers have shown of it.
type member struct {
	Source
	computing bool // it had all pieces from the start, and has steps to compute
	gone      bool // it has left

	has      set
	missing  int // pieces that it lacks
	wanted   set // those that may be ordered for it
	incoming []*transfer
	slow     bool      // its last transfer as a receiver was late
	suspects []*member // sources that were late since its last timely transfer
	caution  int
	bestIn   time.Duration // its shortest transfer; 0 before the first
	failures int

	sending, sendingLate int
	credit               int
	bestOut              time.Duration // like bestIn
	rests                int
	restsUntil           time.Duration
}

// A transfer is one piece on its way.
type transfer struct {
	id       uint64
	piece    int
	from, to *member // from is nil for the coordinator
	begun    time.Duration
	late     bool
	aside    bool // it takes none of its source's lanes, because its receiver is slow
}

func (m *member) proven() bool { return m.credit > 0 }

// cautious reports whether m should count only on proven sources for its next piece.
func (m *member) cautious() bool {
	exploring := slices.ContainsFunc(m.incoming, func(t *transfer) bool { return t.from != nil && !t.from.proven() })
	return exploring && (m.caution > setback || m.lateIncoming() > 0)
}

// cutOff reports whether m gets all pieces from the coordinator, because it reaches no other worker.
func (m *member) cutOff() bool { return m.failures >= maxFailures }

// usable reports whether others may count on m for the pieces that it has.
func (m *member) usable(now time.Duration) bool {
	switch {
	case m.gone || m.Address == "" || now < m.restsUntil:
		return false
	case m.proven(): // its receivers may be the slow ones
		return m.sendingLate < maxCallers-lanes && (!m.slow || m.lateIncoming() == 0)
	}
	return m.sendingLate < lanes && !m.slow
}

// canSend reports whether m can begin to send another piece.
func (m *member) canSend(now time.Duration) bool {
	if m.computing || !m.proven() {
		return m.sending == 0 && m.usable(now)
	}
	return m.sending < lanes && m.usable(now)
}

// canReceive reports whether m can begin to receive another piece.
func (m *member) canReceive() bool {
	return !m.gone && m.missing > 0 && len(m.incoming) < min(lanes+m.lateIncoming(), maxTransfers)
}

func (m *member) lateIncoming() (n int) {
	for _, t := range m.incoming {
		if t.late {
			n++
		}
	}
	return n
}

// accepts reports whether m would ask a source for a piece. nil is the coordinator.
func (m *member) accepts(from *member) bool {
	if from != nil && (m.cutOff() || m.cautious() && !from.proven()) {
		return false
	}
	return !slices.ContainsFunc(m.incoming, func(t *transfer) bool { return t.late && t.from == from })
}

// copiesOf counts the incoming transfers of a piece.
func (m *member) copiesOf(piece int) (n int) {
	for _, t := range m.incoming {
		if t.piece == piece {
			n++
		}
	}
	return n
}

// hedge lets m order its late pieces again. The first copy counts. If m itself may be slow, it
// first orders all others.
func (m *member) hedge() {
	if m.slow && !m.wanted.empty() {
		return
	}
	for _, t := range m.incoming {
		timely := func(other *transfer) bool { return other.piece == t.piece && !other.late }
		if !m.has.has(t.piece) && !slices.ContainsFunc(m.incoming, timely) && m.copiesOf(t.piece) < maxTransfers-1 {
			m.wanted.add(t.piece)
		}
	}
}

// setBack notes a late or failed transfer to m.
func (m *member) setBack() { m.caution = min(m.caution+setback, 4*setback) }

// timely notes a timely transfer to m. So m's link is good, and its late transfers were their sources' fault.
func (m *member) timely(now time.Duration) {
	for _, from := range m.suspects {
		if from.credit = from.credit/2 - lateCost; from.credit < 0 {
			from.rest(now, lateRest)
		}
	}
	m.suspects, m.slow, m.caution = nil, false, max(0, m.caution-1)
}

// suspect notes that a transfer to m is late. Either side may be slow.
func (m *member) suspect(from *member) {
	m.slow = true
	if from != nil && len(m.suspects) < maxTransfers {
		m.suspects = append(m.suspects, from)
	}
}

// rest keeps m from sending for a while.
func (m *member) rest(now, first time.Duration) {
	m.credit = 0
	if now >= m.restsUntil {
		m.restsUntil = now + first<<min(m.rests, 10)
		m.rests++
	}
}

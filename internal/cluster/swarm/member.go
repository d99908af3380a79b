package swarm

import (
	"slices"
	"time"
)

const (
	// maxTimelyTransfersPerWorker is how many pieces a worker receives at the same
	// time, and also how many it sends. Late transfers do not count, so one
	// slow peer cannot stall a worker.
	maxTimelyTransfersPerWorker = 2
	// maxIncomingTransfers limits all piece transfers to one worker, including
	// late transfers. It keeps a worker with a slow link from occupying many
	// sources.
	maxIncomingTransfers = 4
	// maxSourceReputation caps the reputation that a source earns, at one point
	// for each timely piece transfer. With the cap, a few late transfers cancel
	// even a long good record.
	maxSourceReputation = 8
	// lateReputationPenalty is subtracted from a source's reputation, after
	// halving it, for each late piece transfer that is the source's fault. A
	// source whose reputation becomes negative is not used for a while.
	lateReputationPenalty = 2
	// failedSourceBackoff is how long a worker is not used as a source after a
	// piece transfer from it has failed. The time doubles with each further
	// backoff, until a transfer from that worker is timely again.
	failedSourceBackoff = 5 * time.Second
	// lateSourceBackoff is how long a worker is not used as a source after its
	// piece transfers were too slow. It is shorter than the backoff after a
	// failure, and doubles in the same way.
	lateSourceBackoff = 500 * time.Millisecond
	// receiveFailurePenalty is added to a receiver's failure score for each
	// late or failed piece transfer, while each timely transfer subtracts 1.
	// With a score above this value, the receiver tries only one untrusted
	// source at a time.
	receiveFailurePenalty = 8
	// failuresUntilPartitioned is how many consecutive transfers from otherwise
	// reliable workers may fail before the receiver counts as partitioned from
	// its peers. It then gets all pieces from the coordinator.
	failuresUntilPartitioned = 3
)

// A Source identifies a worker from which other workers may download pieces.
type Source struct {
	WorkerID string
	// Address is the host:port at which the worker serves pieces to other
	// workers, or "" if it serves none.
	Address string
}

// A member is the scheduler's record of one worker in a swarm: the pieces that
// the worker has, its running transfers, and its history as a source and as a
// receiver. The scheduler owns it.
type member struct {
	Source
	// isSeeder is true if the worker had all pieces from the start. A seeder is
	// busy training, so it sends only one piece at a time.
	isSeeder bool
	// hasLeft is true once the worker has been removed from the swarm.
	hasLeft bool

	heldPieces        pieceSet
	missingPieceCount int
	// piecesToRequest holds the pieces for which the scheduler may start a
	// transfer to this worker: missing pieces that are not on their way, or
	// whose transfers are late.
	piecesToRequest   pieceSet
	incomingTransfers []*transfer
	// lastReceiveWasLate is true if a piece transfer to this worker has been
	// late, and none has been timely since.
	lastReceiveWasLate bool
	// sourcesOfLateReceives lists the sources whose piece transfers to this worker were
	// late since its last timely transfer. They are penalised if a timely
	// transfer shows that this worker's own link is fast.
	sourcesOfLateReceives []*member
	receiveFailureScore   int
	// fastestReceiveTime is the duration of the shortest piece transfer to this
	// worker. It is 0 before the first transfer has finished.
	fastestReceiveTime       time.Duration
	failedFetchesFromTrusted int

	timelySendsInFlight int
	lateSendsInFlight   int
	sourceReputation    int
	// fastestSendTime is the duration of the shortest piece transfer from this
	// worker. It is 0 before the first transfer has finished.
	fastestSendTime    time.Duration
	backoffCount       int
	sourceBackoffUntil time.Duration
}

// A transfer is the scheduler's record of one piece that is being sent to one
// worker.
type transfer struct {
	id    uint64
	piece int
	// from is the worker that sends the piece, or nil if the coordinator sends
	// it. to is the receiving worker.
	from, to  *member
	startedAt time.Duration
	isLate    bool
	// toSlowReceiver is true if the piece's receiver was already slow when the
	// transfer began. The transfer then counts as late at its source, and
	// leaves the source free to serve other workers.
	toSlowReceiver bool
}

func (m *member) isTrustedSource() bool { return m.sourceReputation > 0 }

// needsTrustedSource reports whether this worker should get its next piece only
// from a source with a record of timely transfers. That is the case if it is
// already trying a source without such a record, and its recent transfers were
// late or failed.
func (m *member) needsTrustedSource() bool {
	exploring := slices.ContainsFunc(m.incomingTransfers, func(t *transfer) bool { return t.from != nil && !t.from.isTrustedSource() })
	return exploring && (m.receiveFailureScore > receiveFailurePenalty || m.countLateIncoming() > 0)
}

// isPartitioned reports whether this worker seems unable to reach other
// workers, and so gets all pieces from the coordinator.
func (m *member) isPartitioned() bool { return m.failedFetchesFromTrusted >= failuresUntilPartitioned }

// isUsableSource reports whether other workers can rely on downloading this
// worker's pieces. The worker must have an address, must not be in a backoff,
// and must not have too many late transfers.
func (m *member) isUsableSource(now time.Duration) bool {
	switch {
	case m.hasLeft || m.Address == "" || now < m.sourceBackoffUntil:
		return false
	case m.isTrustedSource():
		// A source with a record of timely transfers may have more late
		// transfers, because its receivers may be the slow side.
		return m.lateSendsInFlight < maxInboundConns-maxTimelyTransfersPerWorker && (!m.lastReceiveWasLate || m.countLateIncoming() == 0)
	}
	return m.lateSendsInFlight < maxTimelyTransfersPerWorker && !m.lastReceiveWasLate
}

// canSend reports whether this worker has the capacity to start sending another
// piece.
func (m *member) canSend(now time.Duration) bool {
	if m.isSeeder || !m.isTrustedSource() {
		return m.timelySendsInFlight == 0 && m.isUsableSource(now)
	}
	return m.timelySendsInFlight < maxTimelyTransfersPerWorker && m.isUsableSource(now)
}

// canReceive reports whether this worker still lacks pieces, and has the
// capacity to start receiving another piece.
func (m *member) canReceive() bool {
	return !m.hasLeft && m.missingPieceCount > 0 && len(m.incomingTransfers) < min(maxTimelyTransfersPerWorker+m.countLateIncoming(), maxIncomingTransfers)
}

func (m *member) countLateIncoming() (n int) {
	for _, t := range m.incomingTransfers {
		if t.isLate {
			n++
		}
	}
	return n
}

// acceptsSource reports whether this worker may be told to fetch a piece from
// the given source. A nil source means the coordinator. A source that already
// has a late transfer to this worker is not accepted.
func (m *member) acceptsSource(from *member) bool {
	if from != nil {
		lacksRequiredTrust := m.needsTrustedSource() && !from.isTrustedSource()
		if m.isPartitioned() || lacksRequiredTrust {
			return false
		}
	}
	return !slices.ContainsFunc(m.incomingTransfers, func(t *transfer) bool { return t.isLate && t.from == from })
}

// countIncomingTransfersOfPiece returns the number of running transfers of the given piece to
// this worker.
func (m *member) countIncomingTransfersOfPiece(piece int) (n int) {
	for _, t := range m.incomingTransfers {
		if t.piece == piece {
			n++
		}
	}
	return n
}

// hedgeLatePieces lets this worker request the pieces of its late transfers
// again, from other sources. The first copy to arrive is used. If the worker's
// own link may be slow, it first requests all its other missing pieces.
func (m *member) hedgeLatePieces() {
	if m.lastReceiveWasLate && !m.piecesToRequest.isEmpty() {
		return
	}
	for _, t := range m.incomingTransfers {
		timely := func(other *transfer) bool { return other.piece == t.piece && !other.isLate }
		if !m.heldPieces.has(t.piece) && !slices.ContainsFunc(m.incomingTransfers, timely) && m.countIncomingTransfersOfPiece(t.piece) < maxIncomingTransfers-1 {
			m.piecesToRequest.add(t.piece)
		}
	}
}

// raiseReceiveFailureScore records a late or failed piece transfer to this
// worker. A high score limits the worker's use of untrusted sources.
func (m *member) raiseReceiveFailureScore() {
	m.receiveFailureScore = min(m.receiveFailureScore+receiveFailurePenalty, 4*receiveFailurePenalty)
}

// recordTimelyReceive records that a piece reached this worker in time. That
// shows that the worker's link is fast, so the sources of its earlier late
// transfers were at fault, and lose reputation.
func (m *member) recordTimelyReceive(now time.Duration) {
	for _, from := range m.sourcesOfLateReceives {
		from.sourceReputation = from.sourceReputation/2 - lateReputationPenalty
		if from.sourceReputation < 0 {
			from.backOffAsSource(now, lateSourceBackoff)
		}
	}
	m.sourcesOfLateReceives, m.lastReceiveWasLate, m.receiveFailureScore = nil, false, max(0, m.receiveFailureScore-1)
}

// recordLateReceive records that a piece transfer to this worker is late. It
// does not penalise the source yet, because either side may be the slow one.
func (m *member) recordLateReceive(from *member) {
	m.lastReceiveWasLate = true
	if from != nil && len(m.sourcesOfLateReceives) < maxIncomingTransfers {
		m.sourcesOfLateReceives = append(m.sourcesOfLateReceives, from)
	}
}

// backOffAsSource resets this worker's reputation, and stops using it as a source of
// pieces for a while. The pause begins at initialBackoff, and doubles with each
// consecutive backoff.
func (m *member) backOffAsSource(now, initialBackoff time.Duration) {
	m.sourceReputation = 0
	if now >= m.sourceBackoffUntil {
		m.sourceBackoffUntil = now + initialBackoff<<min(m.backoffCount, 10)
		m.backoffCount++
	}
}

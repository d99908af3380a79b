package swarm

import (
	"slices"
	"time"

	"convoy/api"
)

const (
	// tickInterval is how often the scheduler looks for late piece transfers.
	// It is below the shortest time after which a transfer counts as late.
	tickInterval = 25 * time.Millisecond
	// maxCoordinatorSendsInFlight limits how many pieces the coordinator sends
	// at the same time. Late transfers do not count, so slow receivers cannot
	// block the coordinator.
	maxCoordinatorSendsInFlight = 3
	// coordinatorLateStreakCap caps the count of the coordinator's consecutive
	// late transfers. Each counted transfer lengthens the time after which the
	// coordinator's next transfer is late, so the cap bounds that time.
	coordinatorLateStreakCap = 8
	// receiversPerSourceForOverload is the number of downloading workers for each
	// usable source above which the sources count as overloaded. The
	// coordinator then also sends pieces that workers already have.
	receiversPerSourceForOverload = 4
	// maxSearchCandidates limits how many workers the scheduler examines in one
	// search for a source or a receiver, which bounds the cost in a large
	// swarm. The next search continues with other workers.
	maxSearchCandidates = 32
	// maxSeeders limits how many workers that had all pieces from the start are
	// registered as sources of one swarm.
	maxSeeders = 32
)

// A scheduler decides which worker sends which piece to which worker, and which
// pieces the coordinator sends. It is a pure state machine that the Swarm's
// lock guards. The caller sets now before each call, calls tick every
// tickInterval while any member lacks pieces, and dispatches the scheduled
// transfers.
type scheduler struct {
	now time.Duration
	// undispatchedTransfers lists the newly scheduled piece transfers whose
	// orders have not been queued for their receivers yet.
	undispatchedTransfers []*transfer

	members []*member
	// roundRobinMemberIndex is the index of the member at which the last round-robin
	// search for a source or a receiver stopped.
	roundRobinMemberIndex int
	allPieces             pieceSet
	// transferCountByPiece counts the transfers that have been scheduled for
	// each piece. The piece with the lowest count is the rarest.
	transferCountByPiece []int
	largestPieceBytes    int
	lastTransferID       uint64
	// typicalTransferTime is a moving estimate of the time to transfer one
	// piece over a fast link. It is 0 before the first transfer has finished.
	typicalTransferTime time.Duration
	// transferJitter is the duration of the longest recent piece transfer between two
	// fast links, and decays with each transfer. Such delays occur on machines
	// whose cores are busy, and do not show a slow link.
	transferJitter time.Duration

	// coordinatorSendsInFlight is the number of running piece transfers from
	// the coordinator that are not late.
	coordinatorSendsInFlight int
	// coordinatorLateSendStreak is the number of the coordinator's piece transfers
	// that were late since its last timely transfer.
	coordinatorLateSendStreak int
	// lastCoordinatorSendTime is the duration of the last finished piece
	// transfer from the coordinator.
	lastCoordinatorSendTime time.Duration
	// coordinatorSpeedProbeCount counts the pieces that the coordinator has sent
	// only to test whether it is faster than the workers.
	coordinatorSpeedProbeCount int
	// coordinatorHasNothingToSend is true if the last search found no piece
	// that the coordinator should send. It suppresses further searches until a
	// piece is added or the availability of pieces is recomputed.
	coordinatorHasNothingToSend bool

	// piecesAtUsableSources holds the pieces that some usable worker can serve, or is
	// about to receive. recomputeAvailability rebuilds the set, and each new
	// transfer adds to it.
	piecesAtUsableSources pieceSet
	// piecesAtTrustedSources holds the pieces that some usable worker with a
	// record of timely transfers can serve, or is about to receive.
	piecesAtTrustedSources pieceSet
	// anySourceStillDownloading is true if some worker that can serve pieces is
	// itself still downloading.
	anySourceStillDownloading bool
	// sourcesOverloaded is true if more than receiversPerSourceForOverload workers are
	// downloading for each worker that can serve pieces.
	sourcesOverloaded bool
}

// addPiece appends a piece of the given size to the swarm's content, and marks
// it as missing at all members.
func (s *scheduler) addPiece(bytes int) {
	piece := len(s.transferCountByPiece)
	s.allPieces.add(piece)
	s.transferCountByPiece, s.largestPieceBytes = append(s.transferCountByPiece, 0), max(s.largestPieceBytes, bytes)
	for _, m := range s.members {
		m.piecesToRequest.add(piece)
		m.missingPieceCount++
	}
	s.coordinatorHasNothingToSend = false
	s.fillCoordinatorSlots()
}

// findMember returns the swarm member with the given worker ID, or nil.
func (s *scheduler) findMember(workerID string) *member {
	if i := slices.IndexFunc(s.members, func(m *member) bool { return m.WorkerID == workerID }); i >= 0 {
		return s.members[i]
	}
	return nil
}

// addSeeders registers workers that already have all pieces as sources, up to
// maxSeeders. It skips workers without an address, and workers that are members
// already.
func (s *scheduler) addSeeders(sources []Source) {
	freeSlots := maxSeeders
	for _, m := range s.members {
		if m.isSeeder {
			freeSlots--
		}
	}
	for _, from := range sources {
		if freeSlots > 0 && from.Address != "" && s.findMember(from.WorkerID) == nil {
			s.members = append(s.members, &member{Source: from, isSeeder: true, heldPieces: slices.Clone(s.allPieces)})
			freeSlots--
		}
	}
}

// addMember adds a worker without pieces to the swarm, and schedules its first
// transfers. If the worker is already listed with all pieces, the new member
// replaces that entry.
func (s *scheduler) addMember(worker Source) *member {
	if before := s.findMember(worker.WorkerID); before != nil && before.missingPieceCount == 0 {
		s.removeMember(before)
	}
	m := &member{Source: worker, piecesToRequest: slices.Clone(s.allPieces), missingPieceCount: len(s.transferCountByPiece)}
	s.members = append(s.members, m)
	s.recomputeAvailability()
	s.scheduleTransfersTo(m, nil)
	s.fillCoordinatorSlots()
	return m
}

// removeMember removes a worker from the swarm. The next tick finds other
// sources for the pieces that this worker would have served.
func (s *scheduler) removeMember(m *member) {
	s.endIncomingTransfers(m)
	m.hasLeft = true
	s.members = slices.DeleteFunc(s.members, func(other *member) bool { return other == m })
}

// endIncomingTransfers ends all piece transfers to a worker whose stream has
// closed, and which therefore cannot report their outcomes.
func (s *scheduler) endIncomingTransfers(m *member) {
	for len(m.incomingTransfers) > 0 {
		s.endTransfer(m.incomingTransfers[0])
	}
}

// handleTransferOutcome processes the outcome that worker m has reported for a piece
// transfer, and schedules the next transfers. It returns false if m has no such
// transfer, or if the outcome is impossible for it.
func (s *scheduler) handleTransferOutcome(m *member, transferID uint64, outcome api.PieceOutcome) bool {
	i := slices.IndexFunc(m.incomingTransfers, func(t *transfer) bool { return t.id == transferID })
	blamesSource := outcome != api.PieceOutcome_PIECE_OUTCOME_ARRIVED && outcome != api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN
	if i < 0 || m.incomingTransfers[i].from == nil && blamesSource {
		return false
	}
	t := m.incomingTransfers[i]
	s.endTransfer(t)
	switch outcome {
	case api.PieceOutcome_PIECE_OUTCOME_ARRIVED:
		s.handleArrival(t)
	case api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN:
	case api.PieceOutcome_PIECE_OUTCOME_GONE:
		s.retireSource(t.from)
	case api.PieceOutcome_PIECE_OUTCOME_WRONG:
		t.from.Address = ""
	default:
		if t.from.isTrustedSource() {
			m.failedFetchesFromTrusted++
		}
		m.raiseReceiveFailureScore()
		t.from.backOffAsSource(s.now, failedSourceBackoff)
	}
	if !m.heldPieces.has(t.piece) && m.countIncomingTransfersOfPiece(t.piece) == 0 {
		m.piecesToRequest.add(t.piece)
	}
	m.hedgeLatePieces()
	// Schedule the coordinator's transfers first, because the pieces that
	// no worker has yet are the rarest.
	s.fillCoordinatorSlots()
	s.scheduleTransfersTo(m, t.from)
	s.scheduleFromCoordinator(m)
	s.scheduleTransfersFrom(m)
	if t.from != nil {
		s.scheduleTransfersFrom(t.from)
	}
	return true
}

// retireSource stops using a source that has reported that it does not have its
// pieces any more. If the source is a seeder, all seeders are retired: they are
// training, and they all overwrite their state at the end of a step.
func (s *scheduler) retireSource(from *member) {
	for _, m := range s.members {
		if m == from || from.isSeeder && m.isSeeder {
			m.Address = ""
		}
	}
	if from.isSeeder {
		s.recomputeAvailability()
	}
}

func (s *scheduler) handleArrival(t *transfer) {
	m, took := t.to, s.now-t.startedAt
	if !m.heldPieces.has(t.piece) {
		m.heldPieces.add(t.piece)
		m.piecesToRequest.remove(t.piece)
		m.missingPieceCount--
	}
	s.recordTransferTime(t)
	if took > s.lateThreshold() {
		if !t.isLate {
			m.recordLateReceive(t.from)
		}
		if t.from != nil && s.isFastLink(m.fastestReceiveTime) && !s.isFastLink(t.from.fastestSendTime) {
			t.from.backOffAsSource(s.now, lateSourceBackoff)
		}
		return
	}
	// A transfer that takes more than half of the late threshold counts as
	// neither late nor timely. Otherwise a link near the threshold would be
	// rated slow and fast in turn.
	if took > s.lateThreshold()/2 {
		return
	}
	// The transfer was marked as late, but the late threshold has grown
	// since. So its source is not blamed.
	if t.isLate {
		m.sourcesOfLateReceives = slices.DeleteFunc(m.sourcesOfLateReceives, func(from *member) bool { return from == t.from })
	}
	m.recordTimelyReceive(s.now)
	if t.from == nil {
		s.coordinatorLateSendStreak = 0
	} else {
		t.from.sourceReputation = min(t.from.sourceReputation+1, maxSourceReputation)
		t.from.backoffCount, m.failedFetchesFromTrusted = 0, 0
	}
}

// tick marks the piece transfers that have become late, and schedules new
// transfers for all sources and receivers with free capacity.
func (s *scheduler) tick() {
	threshold := s.lateThreshold()
	for _, m := range s.members {
		for _, t := range m.incomingTransfers {
			limit := threshold
			// The coordinator's transfers get more time after each late one. If the
			// coordinator's own link is the bottleneck, starting more transfers
			// would not help.
			if t.from == nil {
				limit *= time.Duration(1 + s.coordinatorLateSendStreak)
			}
			if !t.isLate && s.now-t.startedAt > limit {
				s.markLate(t)
			}
		}
		m.hedgeLatePieces()
	}
	s.recomputeAvailability()
	for _, m := range s.members {
		s.scheduleTransfersTo(m, nil)
		s.hedgeLatePiecesFromCoordinator(m)
	}
	s.fillCoordinatorSlots()
}

func (s *scheduler) markLate(t *transfer) {
	s.adjustSendsInFlight(t, -1)
	t.isLate = true
	s.adjustSendsInFlight(t, 1)
	t.to.recordLateReceive(t.from)
	t.to.raiseReceiveFailureScore()
	if t.from == nil {
		s.coordinatorLateSendStreak = min(s.coordinatorLateSendStreak+1, coordinatorLateStreakCap)
	}
}

// recomputeAvailability recomputes which pieces the usable workers can serve,
// and whether those workers are overloaded.
func (s *scheduler) recomputeAvailability() {
	clear(s.piecesAtUsableSources)
	clear(s.piecesAtTrustedSources)
	sources, receivers := 0, 0
	s.anySourceStillDownloading, s.coordinatorHasNothingToSend = false, false
	for _, m := range s.members {
		if m.missingPieceCount > 0 {
			receivers++
		}
		if !m.isUsableSource(s.now) {
			continue
		}
		sources, s.anySourceStillDownloading = sources+1, s.anySourceStillDownloading || m.missingPieceCount > 0
		s.piecesAtUsableSources.addAll(m.heldPieces)
		if m.isTrustedSource() {
			s.piecesAtTrustedSources.addAll(m.heldPieces)
		}
		for _, t := range m.incomingTransfers {
			s.countInFlightPieceAsAvailable(t)
		}
	}
	s.sourcesOverloaded = receivers > receiversPerSourceForOverload*sources
}

// countInFlightPieceAsAvailable counts a piece as available because a transfer is
// delivering it to a worker that can then serve it. Late transfers do not
// count.
func (s *scheduler) countInFlightPieceAsAvailable(t *transfer) {
	if t.isLate || !t.to.isUsableSource(s.now) {
		return
	}
	s.piecesAtUsableSources.add(t.piece)
	if t.to.isTrustedSource() {
		s.piecesAtTrustedSources.add(t.piece)
	}
}

// tryMembersRoundRobin calls try for the swarm members that satisfy isCandidate, until
// try returns false or maxSearchCandidates members have been tried. Each search
// continues round robin where the last search stopped.
func (s *scheduler) tryMembersRoundRobin(isCandidate, try func(*member) bool) {
	for remaining, tried := len(s.members), 0; remaining > 0 && tried < maxSearchCandidates; remaining-- {
		s.roundRobinMemberIndex = (s.roundRobinMemberIndex + 1) % len(s.members)
		if m := s.members[s.roundRobinMemberIndex]; isCandidate(m) {
			tried++
			if !try(m) {
				return
			}
		}
	}
}

// scheduleTransfersTo schedules piece transfers to a receiver until the receiver has
// no free capacity. It tries the previous source first, because the receiver
// has a connection to it. It does not prefer a seeder, which is busy training,
// so the load spreads over all seeders.
func (s *scheduler) scheduleTransfersTo(receiver, previousSource *member) {
	if previousSource != nil && !previousSource.isSeeder {
		s.scheduleTransferBetween(previousSource, receiver)
	}
	if receiver.canReceive() && !receiver.piecesToRequest.isEmpty() {
		s.tryMembersRoundRobin(func(from *member) bool { return from.canSend(s.now) }, func(from *member) bool {
			s.scheduleTransferBetween(from, receiver)
			return receiver.canReceive()
		})
	}
}

// scheduleTransfersFrom schedules piece transfers from a worker until that worker
// has no free capacity to send.
func (s *scheduler) scheduleTransfersFrom(from *member) {
	if from.canSend(s.now) {
		s.tryMembersRoundRobin((*member).canReceive, func(m *member) bool {
			s.scheduleTransferBetween(from, m)
			return from.canSend(s.now)
		})
	}
}

// scheduleTransferBetween schedules the transfer of the rarest piece that one
// worker has and the other worker needs, if both have free capacity.
func (s *scheduler) scheduleTransferBetween(from, to *member) {
	if from.canSend(s.now) && to.canReceive() && to.acceptsSource(from) {
		s.scheduleRarestPiece(from, to, from.heldPieces, nil)
	}
}

// fillCoordinatorSlots schedules piece transfers from the coordinator, until
// maxCoordinatorSendsInFlight are running or no worker needs a piece from the
// coordinator.
func (s *scheduler) fillCoordinatorSlots() {
	for remaining := len(s.members); remaining > 0 && s.coordinatorSendsInFlight < maxCoordinatorSendsInFlight && !s.coordinatorHasNothingToSend; remaining-- {
		s.roundRobinMemberIndex = (s.roundRobinMemberIndex + 1) % len(s.members)
		if s.scheduleFromCoordinator(s.members[s.roundRobinMemberIndex]) {
			remaining = len(s.members) + 1
		}
	}
	s.coordinatorHasNothingToSend = s.coordinatorSendsInFlight < maxCoordinatorSendsInFlight
}

// scheduleFromCoordinator schedules the transfer of a piece from the
// coordinator to worker m, if m cannot expect that piece from another worker
// soon. It reports whether it scheduled a transfer.
func (s *scheduler) scheduleFromCoordinator(m *member) bool {
	switch {
	case !s.coordinatorCanSendTo(m):
		return false
	case s.sourcesOverloaded || m.isPartitioned():
		return s.scheduleRarestPiece(nil, m, s.allPieces, nil)
	case s.shouldTryCoordinatorAsSource(m) && !m.piecesToRequest.isEmpty():
		s.coordinatorSpeedProbeCount++
		return s.scheduleRarestPiece(nil, m, s.allPieces, nil)
	case m.needsTrustedSource():
		return s.scheduleRarestPiece(nil, m, s.allPieces, s.piecesAtTrustedSources)
	case s.anySourceStillDownloading && !m.isUsableSource(s.now):
		// This worker could not serve the piece to others, so the coordinator
		// saves its bandwidth for a downloading worker that can.
		return false
	}
	return s.scheduleRarestPiece(nil, m, s.allPieces, s.piecesAtUsableSources)
}

// shouldTryCoordinatorAsSource reports whether the coordinator should send a
// piece as a trial, because it is idle and the transfers between workers are
// slow. Without trials, a swarm whose sources are all slow would take their
// speed as normal. All trials together send at most about an eighth of the
// pieces.
func (s *scheduler) shouldTryCoordinatorAsSource(m *member) bool {
	slowLink := m.lastReceiveWasLate && !s.isFastLink(m.fastestReceiveTime)
	canAffordTrial := s.coordinatorSendsInFlight == 0 && s.coordinatorSpeedProbeCount <= len(s.transferCountByPiece)/8
	transfersAreSlow := lateThresholdFactor*s.typicalTransferTime > s.minLateThreshold()
	coordinatorWasFaster := s.typicalTransferTime > s.lastCoordinatorSendTime+s.lastCoordinatorSendTime/4
	trialMayHelp := !slowLink && transfersAreSlow && coordinatorWasFaster
	return canAffordTrial && trialMayHelp
}

// hedgeLatePiecesFromCoordinator also requests a piece from the coordinator if its
// transfer from a worker is late, and no other usable worker has the piece.
func (s *scheduler) hedgeLatePiecesFromCoordinator(m *member) {
	for _, t := range m.incomingTransfers {
		elsewhere := func(from *member) bool {
			return from.heldPieces.has(t.piece) && from.isUsableSource(s.now) && m.acceptsSource(from)
		}
		needsHedge := t.from != nil && m.piecesToRequest.has(t.piece)
		if needsHedge && s.coordinatorCanSendTo(m) && !slices.ContainsFunc(s.members, elsewhere) {
			s.startTransfer(nil, m, t.piece)
		}
	}
}

// scheduleRarestPiece starts the transfer of the rarest piece that the receiver
// needs, among the pieces that are in candidates and not in excluded. It
// reports whether there is such a piece. A nil source means the coordinator.
func (s *scheduler) scheduleRarestPiece(from, to *member, candidates, excluded pieceSet) bool {
	rarest := -1
	for piece := range to.piecesToRequest.filter(candidates, excluded) {
		if rarest < 0 || s.transferCountByPiece[piece] < s.transferCountByPiece[rarest] {
			rarest = piece
		}
	}
	if rarest >= 0 {
		s.startTransfer(from, to, rarest)
	}
	return rarest >= 0
}

func (s *scheduler) startTransfer(from, to *member, piece int) {
	s.lastTransferID++
	t := &transfer{id: s.lastTransferID, piece: piece, from: from, to: to, startedAt: s.now}
	fromTrustedMember := from != nil && from.isTrustedSource() && !from.isSeeder
	t.toSlowReceiver = to.lastReceiveWasLate && fromTrustedMember && from.lateSendsInFlight < maxIncomingTransfers
	to.incomingTransfers, s.undispatchedTransfers = append(to.incomingTransfers, t), append(s.undispatchedTransfers, t)
	to.piecesToRequest.remove(piece)
	s.transferCountByPiece[piece]++
	s.adjustSendsInFlight(t, 1)
	s.countInFlightPieceAsAvailable(t)
}

func (s *scheduler) coordinatorCanSendTo(m *member) bool {
	return s.coordinatorSendsInFlight < maxCoordinatorSendsInFlight && m.canReceive() && m.acceptsSource(nil)
}

func (s *scheduler) endTransfer(t *transfer) {
	t.to.incomingTransfers = slices.DeleteFunc(t.to.incomingTransfers, func(other *transfer) bool { return other == t })
	s.adjustSendsInFlight(t, -1)
}

// adjustSendsInFlight adds delta to the source's count of running transfers: to the
// count of late transfers or of timely transfers, depending on t. Late
// transfers from the coordinator are not counted.
func (s *scheduler) adjustSendsInFlight(t *transfer, delta int) {
	switch {
	case t.from == nil && t.isLate:
	case t.from == nil:
		s.coordinatorSendsInFlight += delta
	case t.isLate || t.toSlowReceiver:
		t.from.lateSendsInFlight += delta
	default:
		t.from.timelySendsInFlight += delta
	}
}

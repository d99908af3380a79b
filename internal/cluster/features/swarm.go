package features

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/swarm"
)

const (
	// targetPieceCount is the number of swarm pieces (units of peer-to-peer transfer) for a very large pass.
	// The pieces grow instead of their number, so that the leader has fewer transfers to schedule.
	targetPieceCount = 512
	// maxEnlargedPieceBytes limits how far swarm pieces grow to meet targetPieceCount. A piece travels in one
	// message.
	maxEnlargedPieceBytes = 3 << 20
	// maxPiecesPublishedPerRequest limits how many swarm pieces one request reads from disk and hashes.
	// Without it, a request would block the pass for long if an earlier pass has left many features.
	maxPiecesPublishedPerRequest = 32
)

var errRecordLost = errors.New("a record of features is lost")

// A swarmPiecePublisher groups the finished examples of a running extraction pass into pieces, and publishes
// them in a swarm, from which workers download them peer-to-peer. The lock of the activePass guards it.
type swarmPiecePublisher struct {
	swarm      *swarm.Swarm
	pieceBytes int
	// logEndIndexByPiece holds, for each published piece of the peer-to-peer download,
	// the index in the pass's deliveryLog after the piece's last example.
	logEndIndexByPiece []int
	// sealed is true once the seeder publishes no more pieces, because all
	// examples are published or because reading a feature record has failed.
	sealed bool
	// readErr is set if a feature record is lost on disk. Workers then download
	// directly from the leader, which queues the lost example to be computed
	// again.
	readErr error
}

// A swarmOffer pairs the peer-to-peer download of a pass's features with the pass's session ID, by which
// workers ask for it.
type swarmOffer struct {
	sessionID uint64
	swarm     *swarm.Swarm
}

// SwarmForSession returns the peer-to-peer download of the extraction pass with the given session ID, or nil if that
// pass has none.
func (c *Cache) SwarmForSession(sessionID uint64) *swarm.Swarm {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, pass := range c.passesByID {
		if pass.swarmOffer.sessionID == sessionID {
			return pass.swarmOffer.swarm
		}
	}
	return nil
}

// maybeOfferSwarm reports whether a client should download the features
// peer-to-peer, and creates the swarm if needed. A swarm needs at least two
// clients. For a small pass, it is created only once direct downloads have
// added up to enough bytes. The caller holds pass.mu.
func (c *Cache) maybeOfferSwarm(pass *activePass, client uint64) bool {
	if pass.firstSwarmCapableClientID == 0 {
		pass.firstSwarmCapableClientID = client
	}
	if pass.piecePublisher == nil && pass.firstSwarmCapableClientID != client && pass.totalRecordBytes+pass.bytesSentInResponses >= swarm.MinBytesForSwarmDownload {
		pass.piecePublisher = &swarmPiecePublisher{
			swarm:      swarm.New(&api.SwarmHead{Name: fmt.Sprint("features ", pass.sessionID)}, pass.readPiece),
			pieceBytes: max(swarm.PieceSizeForDownload(pass.totalRecordBytes), int(min(pass.totalRecordBytes/targetPieceCount, maxEnlargedPieceBytes))),
		}
		c.mu.Lock()
		pass.swarmOffer = swarmOffer{pass.sessionID, pass.piecePublisher.swarm}
		c.mu.Unlock()
	}
	return pass.piecePublisher != nil && pass.piecePublisher.readErr == nil
}

// publishPieces adds each completed piece of features to the swarm. Once all examples are done, it adds the
// last, shorter piece and seals the swarm.
func (p *extractionPass) publishPieces() {
	s := p.piecePublisher
	for n := 0; s != nil && !s.sealed && n < maxPiecesPublishedPerRequest; n++ {
		end, bytes := s.logStartIndexOfPiece(len(s.logEndIndexByPiece)), 0
		for ; end < len(p.deliveryLog) && bytes < s.pieceBytes; end++ {
			bytes += 4 * p.examples[p.deliveryLog[end].exampleIndex].floatsPerExample
		}
		last := end == len(p.deliveryLog) && p.numStoredExamples == len(p.examples)
		if bytes < s.pieceBytes && !last {
			return
		}
		s.logEndIndexByPiece = append(s.logEndIndexByPiece, end)
		piece, err := readAndEncodeSwarmPiece(p.pieceExamples(len(s.logEndIndexByPiece) - 1))
		if err != nil {
			s.sealWithError(err)
			return
		}
		if s.swarm.AddPiece(digest.Of(piece), len(piece)); last {
			s.sealed = true
			s.swarm.Seal(nil)
		}
	}
}

// logStartIndexOfPiece returns the index in the pass's deliveryLog of a swarm piece's first example.
func (s *swarmPiecePublisher) logStartIndexOfPiece(piece int) int {
	if piece == 0 {
		return 0
	}
	return s.logEndIndexByPiece[piece-1]
}

func (s *swarmPiecePublisher) sealWithError(err error) {
	s.sealed, s.readErr = true, err
	s.swarm.Seal(status.Error(codes.DataLoss, err.Error()))
}

// An indexedExample is a copy of an example's state, together with its index in the extraction pass.
type indexedExample struct {
	exampleExtractionState
	indexInPass uint32
}

// pieceExamples returns a copy of the examples in a swarm piece, which the caller may use without the lock.
func (p *extractionPass) pieceExamples(piece int) (all []indexedExample) {
	for _, d := range p.deliveryLog[p.piecePublisher.logStartIndexOfPiece(piece):p.piecePublisher.logEndIndexByPiece[piece]] {
		all = append(all, indexedExample{p.examples[d.exampleIndex], d.exampleIndex})
	}
	return all
}

// readPiece reads the features of a swarm piece from disk. It does not hold the pass's lock during the read.
// If a record is lost, it seals the swarm with an error.
func (a *activePass) readPiece(piece int) ([]byte, error) {
	a.mu.Lock()
	examples := a.pieceExamples(piece)
	a.mu.Unlock()
	data, err := readAndEncodeSwarmPiece(examples)
	if err != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.piecePublisher.sealWithError(err)
	}
	return data, err
}

// readAndEncodeSwarmPiece reads the features of the given examples from disk, and marshals them as
// an api.FeaturePiece.
func readAndEncodeSwarmPiece(examples []indexedExample) ([]byte, error) {
	var from recordReader
	defer from.close()
	piece := &api.FeaturePiece{}
	for _, e := range examples {
		values := from.readFeatures(e.recordLocation, e.ImageDigest, e.floatsPerExample)
		if values == nil {
			return nil, errRecordLost
		}
		piece.Features = append(piece.Features, &api.Feature{Example: e.indexInPass, Label: uint32(e.Label), Values: values})
	}
	return proto.Marshal(piece)
}

package features

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/swarm"
	"convoy/digest"
)

const (
	// Very many features get about fewPieces pieces of up to largePiece, so that the leader has fewer
	// transfers to order.
	fewPieces, largePiece = 512, 3 << 20
	// piecesPerCall limits what one call reads of features that an earlier pass has left.
	piecesPerCall = 32
)

var errLost = errors.New("a record of features is lost")

// A spread cuts the finished examples of a pass into the pieces of a swarm, while the pass goes on.
type spread struct {
	swarm      *swarm.Swarm
	pieceBytes int
	ends       []int // of each piece, among the finished examples
	ended      bool  // all examples are in pieces, or err is set
	err        error // then workers download from the leader, which repairs the loss
}

// An offer is a swarm with the session of its pass.
type offer struct {
	session uint64
	swarm   *swarm.Swarm
}

// Swarm returns the swarm of the pass with a session, or nil.
func (c *Cache) Swarm(session uint64) *swarm.Swarm {
	c.lock.Lock()
	defer c.lock.Unlock()
	for _, r := range c.passes {
		if r.offered.session == session {
			return r.offered.swarm
		}
	}
	return nil
}

// offersSwarm reports whether a client that downloads should use the pass's swarm, and makes that. It
// pays from the second client on, or for few features once many have downloaded them. The caller holds r.lock.
func (c *Cache) offersSwarm(r *running, client uint64) bool {
	if r.firstDownloader == 0 {
		r.firstDownloader = client
	}
	if r.spread == nil && r.firstDownloader != client && r.bytes+r.downloaded >= swarm.MinBytes {
		r.spread = &spread{
			swarm:      swarm.New(&api.SwarmHead{Name: fmt.Sprint("features ", r.session)}, r.readPiece),
			pieceBytes: max(swarm.PieceBytes(r.bytes), int(min(r.bytes/fewPieces, largePiece))),
		}
		c.lock.Lock()
		r.offered = offer{r.session, r.spread.swarm}
		c.lock.Unlock()
	}
	return r.spread != nil && r.spread.err == nil
}

// cut adds the pieces that are full to the swarm, and the last one once all examples are done.
func (p *pass) cut() {
	s := p.spread
	for n := 0; s != nil && !s.ended && n < piecesPerCall; n++ {
		end, bytes := s.start(len(s.ends)), 0
		for ; end < len(p.finished) && bytes < s.pieceBytes; end++ {
			bytes += 4 * p.examples[p.finished[end].example].floats
		}
		last := end == len(p.finished) && p.done == len(p.examples)
		if bytes < s.pieceBytes && !last {
			return
		}
		s.ends = append(s.ends, end)
		piece, err := encode(p.piece(len(s.ends) - 1))
		if err != nil {
			s.fail(err)
			return
		}
		if s.swarm.Add(digest.Of(piece), len(piece)); last {
			s.ended = true
			s.swarm.Seal(nil)
		}
	}
}

// start returns where a piece begins among the finished examples.
func (s *spread) start(piece int) int {
	if piece == 0 {
		return 0
	}
	return s.ends[piece-1]
}

func (s *spread) fail(err error) {
	s.ended, s.err = true, err
	s.swarm.Seal(status.Error(codes.DataLoss, err.Error()))
}

// numbered is an example with its number in the pass.
type numbered struct {
	example
	number uint32
}

// piece returns a copy of a piece's examples.
func (p *pass) piece(piece int) (all []numbered) {
	for _, d := range p.finished[p.spread.start(piece):p.spread.ends[piece]] {
		all = append(all, numbered{p.examples[d.example], d.example})
	}
	return all
}

// readPiece reads a piece from the disk, and does not hold the lock meanwhile.
func (r *running) readPiece(piece int) ([]byte, error) {
	r.lock.Lock()
	examples := r.piece(piece)
	r.lock.Unlock()
	data, err := encode(examples)
	if err != nil {
		r.lock.Lock()
		defer r.lock.Unlock()
		r.spread.fail(err)
	}
	return data, err
}

// encode returns the bytes of a piece.
func encode(examples []numbered) ([]byte, error) {
	var from reader
	defer from.close()
	piece := &api.FeaturePiece{}
	for _, e := range examples {
		values := from.read(e.position, e.Image, e.floats)
		if values == nil {
			return nil, errLost
		}
		piece.Features = append(piece.Features, &api.Feature{Example: e.number, Label: uint32(e.Label), Values: values})
	}
	return proto.Marshal(piece)
}

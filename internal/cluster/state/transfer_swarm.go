package state

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/rpc"
	"convoy/internal/cluster/swarm"
	"convoy/internal/numeric/floats"
	"convoy/optim"
)

// For a peer-to-peer download (a swarm), a snapshot is serialised as the bytes
// of its parameters, followed by those of each optimizer slot. These bytes are
// cut into pieces whose size swarm.PieceSizeForDownload gives.

// SwarmName returns the name of the peer-to-peer swarm that distributes this
// snapshot. The name is derived from the job, the step, the chain hash and the
// size, so equal snapshots have the same name.
func (s *Snapshot) SwarmName(jobID string) string {
	return fmt.Sprintf("state %s", digest.Of(fmt.Appendf(nil, "%q %d %x %d", jobID, s.Step, s.ChainHash[:], s.State.Bytes())))
}

// PieceCount returns the number of pieces into which a peer-to-peer swarm divides
// the snapshot.
func (s *Snapshot) PieceCount() int {
	size := int64(swarm.PieceSizeForDownload(s.State.Bytes()))
	return int((s.State.Bytes() + size - 1) / size)
}

// pieceSlices yields the byte slices of the snapshot's memory that make up one
// piece of a peer-to-peer download. A piece may span several vectors, such as
// the parameters and an optimizer slot.
func (s *Snapshot) pieceSlices(piece int) iter.Seq[[]byte] {
	size := int64(swarm.PieceSizeForDownload(s.State.Bytes()))
	return func(yield func([]byte) bool) {
		low, high := int64(piece)*size, int64(piece+1)*size
		for _, v := range s.State.Vectors() {
			b := floats.Bytes(v)
			n := int64(len(b))
			if low < n && high > 0 && !yield(b[max(low, 0):min(high, n)]) {
				return
			}
			low, high = low-n, high-n
		}
	}
}

// AppendPiece appends the bytes of one piece of the snapshot to buffer, for a
// peer-to-peer download. It is a swarm.PieceReader.
func (s *Snapshot) AppendPiece(buffer []byte, piece int) []byte {
	for part := range s.pieceSlices(piece) {
		buffer = append(buffer, part...)
	}
	return buffer
}

// SnapshotWithoutCopy returns a snapshot that shares the TrainState's memory, or nil while an
// early optimizer update is in progress. The snapshot is valid only until the
// next call of a TrainState method.
func (ts *TrainState) SnapshotWithoutCopy() *Snapshot {
	if ts.earlyOptimizerUpdateGradient != nil {
		return nil
	}
	return &Snapshot{State: ts.state, Step: ts.step, ChainHash: ts.chainHash}
}

// A snapshotPieceStore assembles a snapshot from the pieces of a peer-to-peer
// download. It implements swarm.PieceStore.
type snapshotPieceStore struct {
	Snapshot
	newEmptyState  func() *optim.State
	resetIdleTimer func()
	missingBytes   int64
}

// Prepare allocates the snapshot that the coordinator's header describes. It
// returns an error if the header does not fit the job's model.
func (r *snapshotPieceStore) Prepare(head *api.SwarmHead) error {
	chain, ok := digest.FromBytes(head.Chain)
	if !ok || head.Step > maxValidSnapshotStep {
		return fmt.Errorf("the coordinator offers a state of step %d with a chain of %d bytes", head.Step, len(head.Chain))
	}
	r.Snapshot = Snapshot{State: r.newEmptyState(), Step: int(head.Step), ChainHash: chain}
	if head.Bytes > uint64(r.State.Bytes()) {
		// The snapshot is larger than an empty state, so it includes the
		// optimizer slots of a training stage. Allocate those slots.
		r.State.Enter(r.Step)
	}
	r.missingBytes = r.State.Bytes()
	if head.Bytes != uint64(r.missingBytes) {
		return fmt.Errorf("the coordinator's state has %d bytes, and this model's %d", head.Bytes, r.missingBytes)
	}
	return nil
}

// PutPiece copies a downloaded piece to its position in the snapshot.
func (r *snapshotPieceStore) PutPiece(piece int, data []byte) error {
	r.resetIdleTimer()
	size, rest := 0, data
	for part := range r.pieceSlices(piece) {
		size, rest = size+len(part), rest[copy(part, rest):]
	}
	if size != len(data) {
		return fmt.Errorf("it has %d bytes, and this model's %d", len(data), size)
	}
	r.missingBytes -= int64(size)
	return nil
}

// FetchStateFromSwarm downloads a snapshot of a job's training state through a
// peer-to-peer swarm. The returned PieceServer serves the snapshot to other workers,
// so the caller must stop the PieceServer before it modifies the snapshot.
func FetchStateFromSwarm(ctx context.Context, peer *swarm.LocalPeer, coordinator grpc.ClientConnInterface, wanted *api.SwarmWanted, newEmptyState func() *optim.State) (*Snapshot, *swarm.PieceServer, error) {
	ctx, resetTimer, stop := rpc.WithIdleTimeout(ctx, snapshotFetchIdleTimeout)
	defer stop()
	into := &snapshotPieceStore{newEmptyState: newEmptyState, resetIdleTimer: resetTimer}
	seed, err := peer.Fetch(ctx, coordinator, wanted, into)
	if err != nil {
		return nil, nil, fmt.Errorf("fetch the state: %w", err)
	}
	if into.missingBytes != 0 {
		seed.Stop()
		return nil, nil, fmt.Errorf("fetch the state: %d bytes are missing; it is fetched again", into.missingBytes)
	}
	return &into.Snapshot, seed, nil
}

package state

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/cluster/swarm"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/optim"
)

// In a swarm, a state is the bytes of its parameters and then of each slot, cut into pieces of
// swarm.PieceBytes.

// Name names the swarm of a job's state.
func (c *Snapshot) Name(job string) string {
	return fmt.Sprintf("state %s", digest.Of(fmt.Appendf(nil, "%q %d %x %d", job, c.Step, c.Chain[:], c.State.Bytes())))
}

// Pieces returns the number of the state's pieces.
func (c *Snapshot) Pieces() int {
	size := int64(swarm.PieceBytes(c.State.Bytes()))
	return int((c.State.Bytes() + size - 1) / size)
}

// parts yields the memory of a piece, which may lie in several vectors.
func (c *Snapshot) parts(piece int) iter.Seq[[]byte] {
	size := int64(swarm.PieceBytes(c.State.Bytes()))
	return func(yield func([]byte) bool) {
		low, high := int64(piece)*size, int64(piece+1)*size
		for _, v := range append([][]float32{c.State.Params}, c.State.Slots...) {
			b := floats.Bytes(v)
			n := int64(len(b))
			if low < n && high > 0 && !yield(b[max(low, 0):min(high, n)]) {
				return
			}
			low, high = low-n, high-n
		}
	}
}

// Append is a swarm.Reader of the state.
func (c *Snapshot) Append(buffer []byte, piece int) []byte {
	for part := range c.parts(piece) {
		buffer = append(buffer, part...)
	}
	return buffer
}

// View returns the keeper's state without copying it, or nil while an update is under way. It is valid
// until the next call of the keeper.
func (k *TrainState) View() *Snapshot {
	if k.ahead != nil {
		return nil
	}
	return &Snapshot{State: k.state, Step: k.step, Chain: k.chain}
}

// arriving is the swarm.Content of a state.
type arriving struct {
	Snapshot
	blank   func() *optim.State
	heard   func()
	missing int64 // bytes
}

// Begin makes room for the state that a head describes.
func (a *arriving) Begin(head *api.SwarmHead) error {
	chain, ok := digest.FromBytes(head.Chain)
	if !ok || head.Step > maxSteps {
		return fmt.Errorf("the coordinator offers a state of step %d with a chain of %d bytes", head.Step, len(head.Chain))
	}
	a.Snapshot = Snapshot{State: a.blank(), Step: int(head.Step), Chain: chain}
	if head.Bytes > uint64(a.State.Bytes()) {
		a.State.Enter(a.Step) // a state with slots lies within a stage
	}
	if a.missing = a.State.Bytes(); head.Bytes != uint64(a.missing) {
		return fmt.Errorf("the coordinator's state has %d bytes, and this model's %d", head.Bytes, a.missing)
	}
	return nil
}

// Put copies a piece into the state.
func (a *arriving) Put(piece int, data []byte) error {
	a.heard()
	size, rest := 0, data
	for part := range a.parts(piece) {
		size, rest = size+len(part), rest[copy(part, rest):]
	}
	if size != len(data) {
		return fmt.Errorf("it has %d bytes, and this model's %d", len(data), size)
	}
	a.missing -= int64(size)
	return nil
}

// FetchPieces is FetchState through a swarm. The state must not change before the loan has ended.
func FetchPieces(ctx context.Context, peer *swarm.Peer, at grpc.ClientConnInterface, wanted *api.SwarmWanted, blank func() *optim.State) (*Snapshot, *swarm.Loan, error) {
	ctx, heard, stop := untilSilent(ctx, stateSilence)
	defer stop()
	into := &arriving{blank: blank, heard: heard}
	loan, err := peer.Fetch(ctx, at, wanted, into)
	if err != nil {
		return nil, nil, fmt.Errorf("fetch the state: %w", err)
	}
	if into.missing != 0 {
		loan.End()
		return nil, nil, fmt.Errorf("fetch the state: %d bytes are missing; it is fetched again", into.missing)
	}
	return &into.Snapshot, loan, nil
}

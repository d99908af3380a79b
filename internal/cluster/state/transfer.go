package state

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/rpc"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/optim"
)

// Snapshot is a consistent copy of a job's training state at one step. A
// replica sends it to a worker or another replica that joins the job or has
// fallen behind.
type Snapshot struct {
	State     *optim.State
	Step      int
	ChainHash digest.Sum
	// UncommittedLedgerRows holds the ledger rows of the steps before the snapshot that the
	// sender has not seen Raft commit.
	UncommittedLedgerRows []*api.StepRow
}

// Snapshot returns a copy of the parameters and optimizer slots, with the step,
// the chain hash and the uncommitted ledger rows.
func (ts *TrainState) Snapshot() *Snapshot { return ts.DeferredSnapshot()() }

// DeferredSnapshot captures the training state at this moment without waiting
// for the copy. The returned function makes the copy, and may run in another
// goroutine while training continues.
func (ts *TrainState) DeferredSnapshot() func() *Snapshot {
	now, c := ts.State().Snapshot(), &Snapshot{Step: ts.step, ChainHash: ts.chainHash, UncommittedLedgerRows: lists.Map(ts.uncommittedRows, proto.CloneOf)}
	return func() *Snapshot {
		c.State = now.State()
		return c
	}
}

// StateBytes returns the size of the parameters and optimizer slots, which is
// the memory that a snapshot needs.
func (ts *TrainState) StateBytes() int64 { return ts.state.Bytes() }

// NewEmptyState allocates zeroed parameters and optimizer slots for this job,
// into which a snapshot can be downloaded.
func (ts *TrainState) NewEmptyState() *optim.State { return ts.state.Blank() }

// streamMessageFloats is the number of floats in each message when a snapshot
// or a gradient is streamed over gRPC. That is 1 MiB, below gRPC's default
// message limit.
const streamMessageFloats = 256 << 10

// Send streams the snapshot to another process, by calling send for each piece.
// The first piece also carries the step, the hashes and the ledger rows.
func (s *Snapshot) Send(send func(*api.StatePiece) error) error {
	sum := s.State.Digest()
	piece := &api.StatePiece{Step: uint64(s.Step), Chain: s.ChainHash[:], Digest: sum[:], Rows: s.UncommittedLedgerRows}
	for i, v := range s.State.Vectors() {
		for first := 0; first < len(v); first += streamMessageFloats {
			piece.Vector, piece.First = uint32(i), uint64(first)
			piece.Data = floats.Bytes(v[first:min(first+streamMessageFloats, len(v))])
			if err := send(piece); err != nil {
				return err
			}
			piece = &api.StatePiece{}
		}
	}
	return nil
}

// These timeouts limit how long a download of a snapshot or a gradient may
// receive nothing. The whole download has no deadline, so that a large state
// can arrive over a slow network.
const (
	// snapshotFetchIdleTimeout is how long the download of a snapshot may receive
	// nothing before it is abandoned. It is long, because the sender copies and
	// hashes the state before it sends the first piece.
	snapshotFetchIdleTimeout = time.Minute
	// gradientFetchIdleTimeout is how long the download of a gradient may receive
	// nothing before it is abandoned. It is shorter than the timeout for a
	// snapshot, because the sender has the gradient ready.
	gradientFetchIdleTimeout = 10 * time.Second
)

// FetchState downloads a snapshot of a job's training state from a replica, and
// verifies its digest. It calls newEmptyState to allocate the state only if the
// replica accepts the request. It gives up if nothing arrives for
// snapshotFetchIdleTimeout.
func FetchState(ctx context.Context, from api.ReplicasClient, req *api.FetchStateRequest, newEmptyState func() *optim.State) (*Snapshot, error) {
	ctx, resetTimer, stop := rpc.WithIdleTimeout(ctx, snapshotFetchIdleTimeout)
	defer stop()
	stream, err := from.FetchState(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("fetch the state: %w", err)
	}
	var header *api.StatePiece
	var into *optim.State
	arrived := 0
	err = rpc.ForEachMessage(stream, func(piece *api.StatePiece) error {
		resetTimer()
		if header == nil {
			header, into = piece, newEmptyState()
		}
		if piece.Vector > 0 {
			// The snapshot includes optimizer slots, so its step lies within a
			// training stage. Allocate that stage's slots.
			into.Enter(int(min(header.Step, maxValidSnapshotStep)))
		}
		n, err := copyPieceInto(into.Vectors(), piece)
		arrived += n
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fetch the state: %w", cmp.Or(context.Cause(ctx), err))
	}
	if header == nil {
		into = newEmptyState()
	}
	if missing := into.Bytes()/4 - int64(arrived); header == nil || missing != 0 {
		return nil, fmt.Errorf("fetch the state: %d floats are missing; it is fetched again", missing)
	}
	chain, ok := digest.FromBytes(header.Chain)
	if sum := into.Digest(); !ok || string(sum[:]) != string(header.Digest) {
		return nil, fmt.Errorf("fetch the state of step %d: it arrived with digest %s, its sender says %x", header.Step, sum, header.Digest)
	}
	if header.Step > maxValidSnapshotStep {
		return nil, fmt.Errorf("fetch the state: its step %d is beyond any job's last", header.Step)
	}
	return &Snapshot{State: into, Step: int(header.Step), ChainHash: chain, UncommittedLedgerRows: header.Rows}, nil
}

func copyPieceInto(vectors [][]float32, p *api.StatePiece) (int, error) {
	v, err := floats.Decode(p.Data)
	if err != nil {
		return 0, err
	}
	if int(p.Vector) >= len(vectors) || p.First > uint64(len(vectors[p.Vector])) ||
		len(v) > len(vectors[p.Vector])-int(p.First) {
		return 0, fmt.Errorf("%d floats at %d of vector %d do not fit this model", len(v), p.First, p.Vector)
	}
	return copy(vectors[p.Vector][p.First:], v), nil
}

// Send streams the gradient to another process, by calling send for each piece.
// The first piece also carries the ledger row.
func (g *Gradient) Send(send func(*api.GradientPiece) error) error {
	piece := &api.GradientPiece{Row: g.LedgerRow}
	for first := 0; first < len(g.Data) || first == 0; first += streamMessageFloats {
		piece.First = uint64(first)
		piece.Data = floats.Bytes(g.Data[first:min(first+streamMessageFloats, len(g.Data))])
		if err := send(piece); err != nil {
			return err
		}
		piece = &api.GradientPiece{}
	}
	return nil
}

// maxValidSnapshotStep exceeds the number of steps of any valid job. A received snapshot
// with a higher step is rejected as malformed.
const maxValidSnapshotStep = 1 << 41

// maxGradientFloats limits the size of a gradient that is downloaded from a
// replica. It is far above the largest named network, which has 144 million
// parameters.
const maxGradientFloats = 1 << 31

// FetchGradient downloads the gradient of one step from a replica that still
// has it. It gives up if nothing arrives for gradientFetchIdleTimeout. It does not
// verify the gradient's digest; TrainState.NextGradient does.
func FetchGradient(ctx context.Context, from api.ReplicasClient, jobID string, step int) (*Gradient, error) {
	ctx, resetTimer, stop := rpc.WithIdleTimeout(ctx, gradientFetchIdleTimeout)
	defer stop()
	stream, err := from.FetchGradient(ctx, &api.FetchGradientRequest{Job: jobID, Step: uint64(step)})
	if err != nil {
		return nil, fmt.Errorf("fetch gradient %d: %w", step, err)
	}
	g := &Gradient{}
	err = rpc.ForEachMessage(stream, func(piece *api.GradientPiece) error {
		resetTimer()
		g.LedgerRow = cmp.Or(g.LedgerRow, piece.Row)
		v, err := floats.Decode(piece.Data)
		if err != nil || piece.First != uint64(len(g.Data)) || len(g.Data)+len(v) > maxGradientFloats {
			return fmt.Errorf("a piece at %d does not follow on %d floats", piece.First, len(g.Data))
		}
		g.Data = append(g.Data, v...)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("fetch gradient %d: %w", step, cmp.Or(context.Cause(ctx), err))
	}
	if g.LedgerRow == nil || g.LedgerRow.Step != uint64(step) {
		return nil, fmt.Errorf("fetch gradient %d: the answer has no row of that step", step)
	}
	return g, nil
}

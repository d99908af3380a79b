package state

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/rpc"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/optim"
)

// Snapshot is a consistent copy of a job's state, to be sent to others.
type Snapshot struct {
	State *optim.State
	Step  int
	Chain digest.Sum
	Rows  []*api.StepRow // of the steps before Step that the sender has not seen committed
}

// Snapshot copies the state with its step, chain and rows.
func (k *TrainState) Snapshot() *Snapshot { return k.DeferredSnapshot()() }

// DeferredSnapshot is Copy without waiting. The function that it returns copies the state, and may
// run beside the keeper.
func (k *TrainState) DeferredSnapshot() func() *Snapshot {
	now, c := k.State().Snapshot(), &Snapshot{Step: k.step, Chain: k.chain, Rows: lists.Map(k.rows, proto.CloneOf)}
	return func() *Snapshot {
		c.State = now.State()
		return c
	}
}

// StateBytes is the size of a copy's state.
func (k *TrainState) StateBytes() int64 { return k.state.Bytes() }

// NewEmptyState is an empty state of the job, to fetch another one into.
func (k *TrainState) NewEmptyState() *optim.State { return k.state.Blank() }

// pieceFloats is the size of a message of a transfer over gRPC: 1 MiB.
const pieceFloats = 256 << 10

// Send streams a copy to another process.
func (c *Snapshot) Send(send func(*api.StatePiece) error) error {
	sum := c.State.Digest()
	piece := &api.StatePiece{Step: uint64(c.Step), Chain: c.Chain[:], Digest: sum[:], Rows: c.Rows}
	for i, v := range append([][]float32{c.State.Params}, c.State.Slots...) {
		for first := 0; first < len(v); first += pieceFloats {
			piece.Vector, piece.First = uint32(i), uint64(first)
			piece.Data = floats.Bytes(v[first:min(first+pieceFloats, len(v))])
			if err := send(piece); err != nil {
				return err
			}
			piece = &api.StatePiece{}
		}
	}
	return nil
}

// How long a transfer may be silent before it is given up. A sender copies and digests a
// state before it sends the first piece. The whole transfer has no limit, so that a large
// state can arrive over a slow network.
const (
	stateSilence    = time.Minute
	gradientSilence = 10 * time.Second
)

// untilSilent returns a context that ends after a silence. heard starts the time again. stop
// frees the timer.
func untilSilent(ctx context.Context, silence time.Duration) (_ context.Context, heard, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(silence, func() { cancel(fmt.Errorf("nothing came for %v", silence)) })
	return ctx, func() { timer.Reset(silence) }, func() {
		timer.Stop()
		cancel(nil)
	}
}

// FetchState reads a state from a replica into a blank state of its job, which it asks for
// unless the replica refuses, and checks its digest. It gives up after a silence of stateSilence.
func FetchState(ctx context.Context, from api.ReplicasClient, req *api.FetchStateRequest, blank func() *optim.State) (*Snapshot, error) {
	ctx, heard, stop := untilSilent(ctx, stateSilence)
	defer stop()
	stream, err := from.FetchState(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("fetch the state: %w", err)
	}
	var head *api.StatePiece
	var into *optim.State
	arrived := 0
	err = rpc.Each(stream, func(piece *api.StatePiece) error {
		heard()
		if head == nil {
			head, into = piece, blank()
		}
		if piece.Vector > 0 {
			into.Enter(int(min(head.Step, maxSteps))) // a state with slots lies within a stage
		}
		n, err := place(append([][]float32{into.Params}, into.Slots...), piece)
		arrived += n
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fetch the state: %w", cmp.Or(context.Cause(ctx), err))
	}
	if head == nil {
		into = blank()
	}
	if missing := into.Bytes()/4 - int64(arrived); head == nil || missing != 0 {
		return nil, fmt.Errorf("fetch the state: %d floats are missing; it is fetched again", missing)
	}
	chain, ok := digest.FromBytes(head.Chain)
	if sum := into.Digest(); !ok || string(sum[:]) != string(head.Digest) {
		return nil, fmt.Errorf("fetch the state of step %d: it arrived with digest %s, its sender says %x", head.Step, sum, head.Digest)
	}
	if head.Step > maxSteps {
		return nil, fmt.Errorf("fetch the state: its step %d is beyond any job's last", head.Step)
	}
	return &Snapshot{State: into, Step: int(head.Step), Chain: chain, Rows: head.Rows}, nil
}

func place(vectors [][]float32, p *api.StatePiece) (int, error) {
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

// Send streams a gradient to another process.
func (g *Gradient) Send(send func(*api.GradientPiece) error) error {
	piece := &api.GradientPiece{Row: g.Row}
	for first := 0; first < len(g.Data) || first == 0; first += pieceFloats {
		piece.First = uint64(first)
		piece.Data = floats.Bytes(g.Data[first:min(first+pieceFloats, len(g.Data))])
		if err := send(piece); err != nil {
			return err
		}
		piece = &api.GradientPiece{}
	}
	return nil
}

// maxSteps is more steps than a recipe may have.
const maxSteps = 1 << 41

// maxFloats is the largest gradient that is accepted. Our largest network has 144 million
// parameters.
const maxFloats = 1 << 31

// FetchGradient reads the gradient of one step from a replica that still has it. It gives up
// after a silence of gradientSilence. TrainState.NextGradient checks the digests.
func FetchGradient(ctx context.Context, from api.ReplicasClient, job string, step int) (*Gradient, error) {
	ctx, heard, stop := untilSilent(ctx, gradientSilence)
	defer stop()
	stream, err := from.FetchGradient(ctx, &api.FetchGradientRequest{Job: job, Step: uint64(step)})
	if err != nil {
		return nil, fmt.Errorf("fetch gradient %d: %w", step, err)
	}
	g := &Gradient{}
	err = rpc.Each(stream, func(piece *api.GradientPiece) error {
		heard()
		g.Row = cmp.Or(g.Row, piece.Row)
		v, err := floats.Decode(piece.Data)
		if err != nil || piece.First != uint64(len(g.Data)) || len(g.Data)+len(v) > maxFloats {
			return fmt.Errorf("a piece at %d does not follow on %d floats", piece.First, len(g.Data))
		}
		g.Data = append(g.Data, v...)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("fetch gradient %d: %w", step, cmp.Or(context.Cause(ctx), err))
	}
	if g.Row == nil || g.Row.Step != uint64(step) {
		return nil, fmt.Errorf("fetch gradient %d: the answer has no row of that step", step)
	}
	return g, nil
}

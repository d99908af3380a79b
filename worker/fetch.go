package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/cluster/state"
	"convoy/cluster/swarm"
	"convoy/internal/system/sleep"
	"convoy/models"
	"convoy/optim"
)

// Without a swarm, all workers of a job ask for a copy of its state at the same moment. For up to queueLimit
// each looks for a replica that is not sending one. So all replicas' links are used, and the first workers
// can begin early. The limit keeps a receiver with a slow link from holding up the others.
const (
	queueLimit = 2 * time.Second
	queuePause = 20 * time.Millisecond
)

// staleWithin is the time within which a second fetch shows that the first state came too late.
const staleWithin = 5 * time.Second

// hurries reports whether the worker has fallen behind right after a fetch. The job's steps may then be so
// quick that no swarm's state would ever be recent enough, as one closed port can delay it.
func (w *Worker) hurries() bool {
	return w.machine.keeper != nil && w.current != nil && time.Since(w.current.fetchedAt) < staleWithin
}

// fetchState posts a FetchedState, or returns one. In a hurry it uses no swarm.
func (w *Worker) fetchState(ctx context.Context, id string, a *assignment, hurry bool) Event {
	if a == nil {
		return FetchedState{Job: id, Err: errors.New("the job is not joined")}
	}
	blank := func() *optim.State { return models.ZerosOf(a.net, a.job.Recipe) }
	var loan *swarm.Loan
	got, err := queue(ctx, w.cfg.Replicas, func(ctx context.Context, from grpc.ClientConnInterface, unlessBusy bool) (got *state.Snapshot, err error) {
		if err := cmp.Or(a.ctx.Err(), a.gradients.settle()); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(a.ctx, cancel)()
		if !hurry && w.swarms(4*int64(a.net.NumParams())) {
			got, loan, err = state.FetchPieces(ctx, w.peer, from, w.wanted(id), blank)
			if status.Code(err) != codes.Unimplemented {
				return got, err
			}
		}
		return state.FetchState(ctx, api.NewReplicasClient(from), &api.FetchStateRequest{Job: id, UnlessBusy: unlessBusy}, blank)
	})
	w.call(func() { // from here on, readState gives the pieces
		loan.End()
		a.fetchedAt = time.Now()
		w.step(FetchedState{Job: id, Snapshot: got, Err: err})
	})
	return nil
}

// queue asks the replicas until one gives a state, or until all fail for other reasons than being busy.
func queue(ctx context.Context, replicas func() []grpc.ClientConnInterface, fetch func(_ context.Context, _ grpc.ClientConnInterface, unlessBusy bool) (*state.Snapshot, error)) (*state.Snapshot, error) {
	for begun := time.Now(); ; sleep.For(ctx, queuePause) {
		patient, busy := time.Since(begun) < queueLimit, false
		got, err := client.Ask(ctx, replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*state.Snapshot, error) {
			got, err := fetch(ctx, conn, patient)
			busy = busy || status.Code(err) == codes.ResourceExhausted
			return got, err
		})
		if err == nil || !patient || !busy {
			return got, err
		}
	}
}

func (w *Worker) fetchGradient(ctx context.Context, f FetchGradient) Event {
	g, err := client.Ask(ctx, w.cfg.Replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*state.Gradient, error) {
		return state.FetchGradient(ctx, api.NewReplicasClient(conn), f.Job, f.Step)
	})
	return FetchedGradient{Job: f.Job, Gradient: g, Err: err}
}

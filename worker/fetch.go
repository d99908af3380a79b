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
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/swarm"
	"convoy/internal/system/sleep"
	"convoy/models"
	"convoy/optim"
)

// Without a peer-to-peer swarm, all workers of a job request a snapshot at the same moment. Each worker
// therefore looks for a replica that is not already sending a snapshot. This uses the links of all
// replicas, and lets the first workers start early.
const (
	// busyReplicaRetryWindow is how long a worker looks for an idle replica before it accepts a busy one.
	// The limit keeps a receiver with a slow link from holding up the other workers.
	busyReplicaRetryWindow = 2 * time.Second
	// busyReplicaRetryInterval is the pause after all replicas were busy. It is short, so that a replica's
	// link does not stay idle between two snapshots.
	busyReplicaRetryInterval = 20 * time.Millisecond
)

// snapshotRefetchWindow is the time after the download of a snapshot in which a
// second download shows that the first snapshot was already outdated when it
// arrived. The second download then bypasses the peer-to-peer swarm.
const snapshotRefetchWindow = 5 * time.Second

// fellBehindAfterStateFetch reports whether the worker needs a snapshot again right after it fetched one. The
// job's steps may then be so short that a snapshot from a peer-to-peer swarm always arrives too late,
// because a single closed port can delay a swarm.
func (w *Worker) fellBehindAfterStateFetch() bool {
	return w.machine.trainState != nil && w.currentJob != nil && time.Since(w.currentJob.stateFetchedAt) < snapshotRefetchWindow
}

// fetchState downloads a snapshot of the job's state, through a peer-to-peer swarm if the state is large and
// skipSwarm is false. It hands the StateFetched event to the event loop itself and returns nil, unless the
// job is not loaded.
func (w *Worker) fetchState(ctx context.Context, jobID string, lj *loadedJob, skipSwarm bool) Event {
	if lj == nil {
		return StateFetched{JobID: jobID, Err: errors.New("the job is not joined")}
	}
	newEmptyState := func() *optim.State { return models.ZerosOf(lj.net, lj.job.Recipe) }
	var seed *swarm.PieceServer
	got, err := fetchFromIdleReplica(ctx, w.cfg.CoordinatorConns, func(ctx context.Context, from grpc.ClientConnInterface, unlessBusy bool) (got *state.Snapshot, err error) {
		if err := cmp.Or(lj.ctx.Err(), lj.gradientSubscription.reconcile()); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(lj.ctx, cancel)()
		if !skipSwarm && w.shouldUseSwarm(4*int64(lj.net.NumParams())) {
			got, seed, err = state.FetchStateFromSwarm(ctx, w.swarmPeer, from, w.newSwarmRequest(jobID), newEmptyState)
			return got, err
		}
		return state.FetchState(ctx, api.NewReplicasClient(from), &api.FetchStateRequest{Job: jobID, UnlessBusy: unlessBusy}, newEmptyState)
	})
	// The download stops serving the snapshot to other workers. From here
	// on, appendStatePiece serves it from the state machine's copy.
	w.runInEventLoop(func() {
		seed.Stop()
		lj.stateFetchedAt = time.Now()
		w.handleEvent(StateFetched{JobID: jobID, Snapshot: got, Err: err})
	})
	return nil
}

// fetchFromIdleReplica calls fetch for the replicas until one returns a snapshot. During
// busyReplicaRetryWindow it lets replicas that are sending another snapshot decline, and tries again.
func fetchFromIdleReplica(ctx context.Context, replicas func() []grpc.ClientConnInterface, fetch func(_ context.Context, _ grpc.ClientConnInterface, unlessBusy bool) (*state.Snapshot, error)) (*state.Snapshot, error) {
	for begun := time.Now(); ; sleep.For(ctx, busyReplicaRetryInterval) {
		skipBusy, busy := time.Since(begun) < busyReplicaRetryWindow, false
		got, err := client.Ask(ctx, replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*state.Snapshot, error) {
			got, err := fetch(ctx, conn, skipBusy)
			busy = busy || status.Code(err) == codes.ResourceExhausted
			return got, err
		})
		if err == nil || !skipBusy || !busy {
			return got, err
		}
	}
}

func (w *Worker) fetchGradient(ctx context.Context, action FetchGradient) Event {
	g, err := client.Ask(ctx, w.cfg.CoordinatorConns, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*state.Gradient, error) {
		return state.FetchGradient(ctx, api.NewReplicasClient(conn), action.JobID, action.Step)
	})
	return GradientFetched{JobID: action.JobID, Gradient: g, Err: err}
}

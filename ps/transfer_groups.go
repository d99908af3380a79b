package ps

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/cluster/swarm"
	"convoy/digest"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/sleep"
)

const (
	// transferTimePerByte is the time to send one byte over an assumed 1 Gbit/s
	// link. It is used to estimate how long the upload of a training state
	// takes.
	transferTimePerByte = 8 * time.Nanosecond
	// maxTransferGroupGatherTime limits how long a new transferGroup waits for
	// more workers before the replica takes its snapshot of the training state.
	// The wait is a sixteenth of the estimated upload time, up to this limit. A
	// longer wait saves uploads, but delays the first worker.
	maxTransferGroupGatherTime = 250 * time.Millisecond
	// maxSnapshotSourceHeartbeatAge is the maximum age of a worker's last
	// heartbeat for the worker to be offered to other workers as a download
	// source of the training state. An older heartbeat may describe a state
	// that the worker has left behind.
	maxSnapshotSourceHeartbeatAge = time.Second
)

// A transferGroup is a set of workers that download the same snapshot of a
// job's training state, from this replica and from each other (a swarm). The
// replica keeps one snapshot in memory for each group. A worker has only the
// gradients that were published after its request, so it cannot use an older
// snapshot, and joins a new group instead.
type transferGroup struct {
	// ctx is cancelled when the last worker has left the transfer group, which
	// releases the memory reserved for the group's snapshot.
	ctx    context.Context
	cancel context.CancelFunc
	// ready is closed once the group's snapshot is available in swarm, or err
	// says why it is not.
	ready chan struct{}
	swarm *swarm.Swarm
	err   error

	// transferGroups.mu guards workerCount and the snapshot fields below.
	workerCount int
	// snapshotTakenAt is when the group's snapshot of the training state was
	// taken. It is zero while the group still waits for more workers.
	snapshotTakenAt   time.Time
	snapshotStep      int
	snapshotChainHash digest.Sum
}

// transferGroups tracks each job's newest transferGroup, which is the only
// group that further workers may join to download the job's training state. It
// is safe for concurrent use.
type transferGroups struct {
	mu          sync.Mutex
	newestByJob map[string]*transferGroup
}

// trainStateInfo describes a job's training state on this replica at one
// moment: its step, hash and size, and the workers whose heartbeats say that
// they have the same step.
type trainStateInfo struct {
	step             int
	chainHash        digest.Sum
	sizeBytes        int64
	workersWithState []swarm.Source
}

// TrainStateSwarm returns the swarm through which a worker downloads a job's
// training state, peer to peer. The swarm's snapshot is at least as new as this
// replica's state at the time of the call. The snapshot stays in memory until
// ctx ends, so the caller must cancel ctx. The error is a gRPC status.
func (s *replicaService) TrainStateSwarm(ctx context.Context, jobID string) (*swarm.Swarm, error) {
	var current trainStateInfo
	if err := s.withTrainState(ctx, jobID, func(ts *state.TrainState) { current = s.trainStateInfoOf(jobID, ts) }); err != nil {
		return nil, err
	}
	g, previous, first := s.transferGroups.join(jobID, current)
	context.AfterFunc(ctx, func() { s.transferGroups.leave(jobID, g) })
	if first {
		waitForMoreWorkers(g.ctx, previous, current)
		g.swarm, g.err = s.createGroupSwarm(g, jobID, current.sizeBytes)
		close(g.ready)
	}
	select {
	case <-g.ready:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if g.err == nil && g.snapshotStep == current.step {
		g.swarm.AddSeeders(current.workersWithState)
	}
	return g.swarm, g.err
}

// withTrainState calls f on the event loop with a job's training state, and
// waits for f. It returns a gRPC status error if this replica has no state of
// the job or is stopping.
func (s *replicaService) withTrainState(ctx context.Context, jobID string, f func(*state.TrainState)) error {
	held := false
	err := s.loop.call(ctx, func() {
		if ts := s.jobs.driverOf(jobID).trainState(); ts != nil {
			held = true
			f(ts)
		}
	})
	switch {
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	case !held:
		return status.Errorf(codes.FailedPrecondition, "replica %s holds no state of job %s: ask another one", s.cfg.ReplicaID, jobID)
	}
	return nil
}

func (s *replicaService) trainStateInfoOf(jobID string, ts *state.TrainState) trainStateInfo {
	p, now := trainStateInfo{step: ts.Step(), chainHash: ts.ChainHash(), sizeBytes: ts.StateBytes()}, s.registry.clock()
	for name, w := range s.registry.workers {
		h := w.Heartbeat
		hasState := w.Job == jobID && h.Ready && h.Step == uint64(p.step)
		if hasState && now-w.HeartbeatAt < maxSnapshotSourceHeartbeatAge {
			p.workersWithState = append(p.workersWithState, swarm.Source{WorkerID: name, Address: h.Address})
		}
	}
	return p
}

// join adds a worker to the job's newest transfer group. If there is no group,
// or its snapshot is outdated compared with current, join creates a new group.
// It then returns first as true, and the replaced group, if any, as previous.
// The first worker's caller must create the new group's snapshot.
func (all *transferGroups) join(jobID string, current trainStateInfo) (g, previous *transferGroup, first bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	g = all.newestByJob[jobID]
	first = g == nil || g.isOutdated(current)
	if first {
		previous, g = g, &transferGroup{ready: make(chan struct{})}
		g.ctx, g.cancel = context.WithCancel(context.Background())
		if all.newestByJob == nil {
			all.newestByJob = map[string]*transferGroup{}
		}
		all.newestByJob[jobID] = g
	}
	g.workerCount++
	return g, previous, first
}

func (g *transferGroup) isOutdated(current trainStateInfo) bool {
	stateDiffers := g.snapshotStep != current.step || g.snapshotChainHash != current.chainHash
	return !g.snapshotTakenAt.IsZero() && g.snapshotStep <= current.step && stateDiffers
}

func (all *transferGroups) leave(jobID string, g *transferGroup) {
	all.mu.Lock()
	defer all.mu.Unlock()
	g.workerCount--
	if g.workerCount > 0 {
		return
	}
	g.cancel()
	if all.newestByJob[jobID] == g {
		delete(all.newestByJob, jobID)
	}
}

// waitForMoreWorkers delays a new transfer group's snapshot, so that more
// workers can share it. It waits briefly, and then for as long as the previous
// group's upload is estimated to occupy the network link. It skips the brief
// wait at step 0, because the initial state does not change until the workers
// have it.
func waitForMoreWorkers(ctx context.Context, previous *transferGroup, current trainStateInfo) {
	transferTime := time.Duration(current.sizeBytes) * transferTimePerByte
	if current.step > 0 {
		sleep.For(ctx, min(transferTime/16, maxTransferGroupGatherTime))
	}
	if previous != nil {
		sleep.For(previous.ctx, transferTime-time.Since(previous.snapshotTakenAt))
	}
}

// createGroupSwarm reserves memory, takes the transfer group's snapshot of the
// job's training state, and returns the swarm that serves the snapshot to the
// group's workers.
func (s *replicaService) createGroupSwarm(g *transferGroup, jobID string, bytes int64) (*swarm.Swarm, error) {
	done, err := s.snapshotLimiter.acquire(g.ctx, bytes, false)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	context.AfterFunc(g.ctx, done)
	var snapshot func() *state.Snapshot
	var holders []swarm.Source
	err = s.withTrainState(g.ctx, jobID, func(ts *state.TrainState) {
		snapshot, holders = ts.DeferredSnapshot(), s.trainStateInfoOf(jobID, ts).workersWithState
		s.transferGroups.mu.Lock()
		defer s.transferGroups.mu.Unlock()
		g.snapshotTakenAt, g.snapshotStep, g.snapshotChainHash = time.Now(), ts.Step(), ts.ChainHash()
	})
	if err != nil {
		return nil, err
	}
	made := newSnapshotSwarm(jobID, snapshot())
	made.AddSeeders(holders)
	return made, nil
}

func newSnapshotSwarm(jobID string, c *state.Snapshot) *swarm.Swarm {
	head := &api.SwarmHead{Name: c.SwarmName(jobID), Step: uint64(c.Step), Chain: c.ChainHash[:], Bytes: uint64(c.State.Bytes())}
	made := swarm.New(head, func(piece int) ([]byte, error) { return c.AppendPiece(nil, piece), nil })
	sums := make([]digest.Sum, c.PieceCount())
	threads.Split(len(sums), 4, func(low, high int) {
		var buffer []byte
		for piece := low; piece < high; piece++ {
			buffer = c.AppendPiece(buffer[:0], piece)
			sums[piece] = digest.Of(buffer)
		}
	})
	for _, sum := range sums {
		made.AddPiece(sum, swarm.PieceBytes(c.State.Bytes()))
	}
	made.Seal(nil)
	return made
}

package ps

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/swarm"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/sleep"
)

const (
	// assumedNetworkTimePerByte is the time to send one byte over an assumed 1 Gbit/s
	// link. It is used to estimate how long the upload of a training state
	// takes.
	assumedNetworkTimePerByte = 8 * time.Nanosecond
	// maxStateTransferGroupGatherTime limits how long a new trainStateTransferGroup waits for
	// more workers before the replica takes its snapshot of the training state.
	// The wait is a sixteenth of the estimated upload time, up to this limit. A
	// longer wait saves uploads, but delays the first worker.
	maxStateTransferGroupGatherTime = 250 * time.Millisecond
	// maxStateSourceHeartbeatAge is the maximum age of a worker's last
	// heartbeat for the worker to be offered to other workers as a download
	// source of the training state. An older heartbeat may describe a state
	// that the worker has left behind.
	maxStateSourceHeartbeatAge = time.Second
)

// A trainStateTransferGroup is a set of workers that download the same snapshot of a
// job's training state, from this replica and from each other (a swarm). The
// replica keeps one snapshot in memory for each group. A worker has only the
// gradients that were published after its request, so it cannot use an older
// snapshot, and joins a new group instead.
type trainStateTransferGroup struct {
	// ctx is cancelled when the last worker has left the transfer group, which
	// releases the memory reserved for the group's snapshot.
	ctx    context.Context
	cancel context.CancelFunc
	// swarmReady is closed once the group's snapshot is available in swarm, or err
	// says why it is not.
	swarmReady chan struct{}
	swarm      *swarm.Swarm
	err        error

	// trainStateTransferGroups.mu guards workerCount and the snapshot fields below.
	workerCount int
	// snapshotTakenAt is when the group's snapshot of the training state was
	// taken. It is zero while the group still waits for more workers.
	snapshotTakenAt   time.Time
	snapshotStep      int
	snapshotChainHash digest.Sum
}

// trainStateTransferGroups tracks each job's newest trainStateTransferGroup, which is the only
// group that further workers may join to download the job's training state. It
// is safe for concurrent use.
type trainStateTransferGroups struct {
	mu          sync.Mutex
	newestByJob map[string]*trainStateTransferGroup
}

// trainStateInfo describes a job's training state on this replica at one
// moment: its step, hash and size, and the workers whose heartbeats say that
// they have the same step.
type trainStateInfo struct {
	step                 int
	chainHash            digest.Sum
	sizeBytes            int64
	workersWithSameState []swarm.Source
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
	g, previous, first := s.trainStateTransferGroups.join(jobID, current)
	context.AfterFunc(ctx, func() { s.trainStateTransferGroups.leave(jobID, g) })
	if first {
		waitForMoreStateDownloaders(g.ctx, previous, current)
		g.swarm, g.err = s.createGroupSwarm(g, jobID, current.sizeBytes)
		close(g.swarmReady)
	}
	select {
	case <-g.swarmReady:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if g.err == nil && g.snapshotStep == current.step {
		g.swarm.AddSeeders(current.workersWithSameState)
	}
	return g.swarm, g.err
}

// withTrainState calls f on the event loop with a job's training state, and
// waits for f. It returns a gRPC status error if this replica has no state of
// the job or is stopping.
func (s *replicaService) withTrainState(ctx context.Context, jobID string, f func(*state.TrainState)) error {
	held := false
	err := s.loop.postAndWait(ctx, func() {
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
		if hasState && now-w.HeartbeatAt < maxStateSourceHeartbeatAge {
			p.workersWithSameState = append(p.workersWithSameState, swarm.Source{WorkerID: name, Address: h.Address})
		}
	}
	return p
}

// join adds a worker to the job's newest transfer group. If there is no group,
// or its snapshot is outdated compared with current, join creates a new group.
// It then returns first as true, and the replaced group, if any, as previous.
// The first worker's caller must create the new group's snapshot.
func (all *trainStateTransferGroups) join(jobID string, current trainStateInfo) (g, previous *trainStateTransferGroup, first bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	g = all.newestByJob[jobID]
	first = g == nil || g.hasOutdatedSnapshot(current)
	if first {
		previous, g = g, &trainStateTransferGroup{swarmReady: make(chan struct{})}
		g.ctx, g.cancel = context.WithCancel(context.Background())
		if all.newestByJob == nil {
			all.newestByJob = map[string]*trainStateTransferGroup{}
		}
		all.newestByJob[jobID] = g
	}
	g.workerCount++
	return g, previous, first
}

func (g *trainStateTransferGroup) hasOutdatedSnapshot(current trainStateInfo) bool {
	stateDiffers := g.snapshotStep != current.step || g.snapshotChainHash != current.chainHash
	return !g.snapshotTakenAt.IsZero() && g.snapshotStep <= current.step && stateDiffers
}

func (all *trainStateTransferGroups) leave(jobID string, g *trainStateTransferGroup) {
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

// waitForMoreStateDownloaders delays a new transfer group's snapshot, so that more
// workers can share it. It waits briefly, and then for as long as the previous
// group's upload is estimated to occupy the network link. It skips the brief
// wait at step 0, because the initial state does not change until the workers
// have it.
func waitForMoreStateDownloaders(ctx context.Context, previous *trainStateTransferGroup, current trainStateInfo) {
	transferTime := time.Duration(current.sizeBytes) * assumedNetworkTimePerByte
	if current.step > 0 {
		sleep.For(ctx, min(transferTime/16, maxStateTransferGroupGatherTime))
	}
	if previous != nil {
		sleep.For(previous.ctx, transferTime-time.Since(previous.snapshotTakenAt))
	}
}

// createGroupSwarm reserves memory, takes the transfer group's snapshot of the
// job's training state, and returns the swarm that serves the snapshot to the
// group's workers.
func (s *replicaService) createGroupSwarm(g *trainStateTransferGroup, jobID string, stateBytes int64) (*swarm.Swarm, error) {
	done, err := s.stateSnapshotLimiter.acquire(g.ctx, stateBytes, false)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	context.AfterFunc(g.ctx, done)
	var snapshot func() *state.Snapshot
	var holders []swarm.Source
	err = s.withTrainState(g.ctx, jobID, func(ts *state.TrainState) {
		snapshot, holders = ts.DeferredSnapshot(), s.trainStateInfoOf(jobID, ts).workersWithSameState
		s.trainStateTransferGroups.mu.Lock()
		defer s.trainStateTransferGroups.mu.Unlock()
		g.snapshotTakenAt, g.snapshotStep, g.snapshotChainHash = time.Now(), ts.Step(), ts.ChainHash()
	})
	if err != nil {
		return nil, err
	}
	made := newTrainStateSwarm(jobID, snapshot())
	made.AddSeeders(holders)
	return made, nil
}

func newTrainStateSwarm(jobID string, snapshot *state.Snapshot) *swarm.Swarm {
	head := &api.SwarmHead{Name: snapshot.SwarmName(jobID), Step: uint64(snapshot.Step), Chain: snapshot.ChainHash[:], Bytes: uint64(snapshot.State.Bytes())}
	made := swarm.New(head, func(piece int) ([]byte, error) { return snapshot.AppendPiece(nil, piece), nil })
	sums := make([]digest.Sum, snapshot.PieceCount())
	threads.Split(len(sums), 4, func(low, high int) {
		var buffer []byte
		for piece := low; piece < high; piece++ {
			buffer = snapshot.AppendPiece(buffer[:0], piece)
			sums[piece] = digest.Of(buffer)
		}
	})
	for _, sum := range sums {
		made.AddPiece(sum, swarm.PieceSizeForDownload(snapshot.State.Bytes()))
	}
	made.Seal(nil)
	return made
}

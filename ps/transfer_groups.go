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
	// transferTimePerByte is the time of a byte at 1 Gbit/s.
	transferTimePerByte = 8 * time.Nanosecond
	// While a job steps, a wave gathers workers for a sixteenth of the time of a copy, up to maxTransferGroupGatherTime.
	maxTransferGroupGatherTime = 250 * time.Millisecond
	// maxSnapshotSourceHeartbeatAge is how old a worker's last hello may be if it is to be a source.
	maxSnapshotSourceHeartbeatAge = time.Second
)

// A transferGroup is the workers that share one copy of a job's state, and its swarm. A worker has the gradients
// only since it asked, so it cannot use an older state. It then waits for the next wave.
type transferGroup struct {
	ctx    context.Context // ends when the last worker has left
	cancel context.CancelFunc
	ready  chan struct{} // closed once swarm or err is set
	swarm  *swarm.Swarm
	err    error

	// The lock of waves guards these.
	workerCount       int
	snapshotTakenAt   time.Time // when the state was read; zero before
	snapshotStep      int
	snapshotChainHash digest.Sum
}

// transferGroups has the newest wave of each job.
type transferGroups struct {
	mu          sync.Mutex
	newestByJob map[string]*transferGroup
}

// trainStateInfo is where a job's state is, and which workers say that they have it.
type trainStateInfo struct {
	step             int
	chainHash        digest.Sum
	sizeBytes        int64
	workersWithState []swarm.Source
}

// StateSwarm returns the swarm of a job's state that is no older than the call. It stays in memory
// until ctx ends, which it must. The error is a gRPC status.
func (s *replicaService) StateSwarm(ctx context.Context, jobID string) (*swarm.Swarm, error) {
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
		g.swarm.Hold(current.workersWithState)
	}
	return g.swarm, g.err
}

// withTrainState calls f in the loop, if this replica has a job's state. The error is a gRPC status.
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
		return status.Errorf(codes.FailedPrecondition, "replica %s holds no state of job %s: ask another one", s.cfg.ID, jobID)
	}
	return nil
}

func (s *replicaService) trainStateInfoOf(jobID string, ts *state.TrainState) trainStateInfo {
	p, now := trainStateInfo{step: ts.Step(), chainHash: ts.Chain(), sizeBytes: ts.StateBytes()}, s.registry.clock()
	for name, w := range s.registry.workers {
		h := w.Heartbeat
		hasState := w.Job == jobID && h.Ready && h.Step == uint64(p.step)
		if hasState && now-w.HeartbeatAt < maxSnapshotSourceHeartbeatAge {
			p.workersWithState = append(p.workersWithState, swarm.Source{Worker: name, Address: h.Address})
		}
	}
	return p
}

// join adds a worker to the newest wave. If that one is too old, it is returned as before, and the
// worker is the first of a new one.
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

// waitForMoreWorkers waits for more workers: a moment, and while the wave before needs the link. State 0 lasts
// until the workers have it.
func waitForMoreWorkers(ctx context.Context, previous *transferGroup, current trainStateInfo) {
	transferTime := time.Duration(current.sizeBytes) * transferTimePerByte
	if current.step > 0 {
		sleep.For(ctx, min(transferTime/16, maxTransferGroupGatherTime))
	}
	if previous != nil {
		sleep.For(previous.ctx, transferTime-time.Since(previous.snapshotTakenAt))
	}
}

// createGroupSwarm copies the state for a wave, and makes its swarm.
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
		g.snapshotTakenAt, g.snapshotStep, g.snapshotChainHash = time.Now(), ts.Step(), ts.Chain()
	})
	if err != nil {
		return nil, err
	}
	made := newSnapshotSwarm(jobID, snapshot())
	made.Hold(holders)
	return made, nil
}

func newSnapshotSwarm(jobID string, c *state.Snapshot) *swarm.Swarm {
	head := &api.SwarmHead{Name: c.Name(jobID), Step: uint64(c.Step), Chain: c.Chain[:], Bytes: uint64(c.State.Bytes())}
	made := swarm.New(head, func(piece int) ([]byte, error) { return c.Append(nil, piece), nil })
	sums := make([]digest.Sum, c.Pieces())
	threads.Split(len(sums), 4, func(low, high int) {
		var buffer []byte
		for piece := low; piece < high; piece++ {
			buffer = c.Append(buffer[:0], piece)
			sums[piece] = digest.Of(buffer)
		}
	})
	for _, sum := range sums {
		made.Add(sum, swarm.PieceBytes(c.State.Bytes()))
	}
	made.Seal(nil)
	return made
}

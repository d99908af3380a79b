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
	// copyTime is the time of a byte at 1 Gbit/s.
	copyTime = 8 * time.Nanosecond
	// While a job steps, a wave gathers workers for a sixteenth of the time of a copy, up to maxGathering.
	maxGathering = 250 * time.Millisecond
	// holderAge is how old a worker's last hello may be if it is to be a source.
	holderAge = time.Second
)

// A wave is the workers that share one copy of a job's state, and its swarm. A worker has the gradients
// only since it asked, so it cannot use an older state. It then waits for the next wave.
type wave struct {
	ctx    context.Context // ends when the last worker has left
	cancel context.CancelFunc
	ready  chan struct{} // closed once swarm or err is set
	swarm  *swarm.Swarm
	err    error

	// The lock of waves guards these.
	workers int
	taken   time.Time // when the state was read; zero before
	step    int
	chain   digest.Sum
}

// waves has the newest wave of each job.
type waves struct {
	lock   sync.Mutex
	newest map[string]*wave
}

// position is where a job's state is, and which workers say that they have it.
type position struct {
	step    int
	chain   digest.Sum
	bytes   int64
	holders []swarm.Source
}

// StateSwarm returns the swarm of a job's state that is no older than the call. It stays in memory
// until ctx ends, which it must. The error is a gRPC status.
func (s *service) StateSwarm(ctx context.Context, job string) (*swarm.Swarm, error) {
	var now position
	if err := s.withKeeper(ctx, job, func(k *state.TrainState) { now = s.positionOf(job, k) }); err != nil {
		return nil, err
	}
	w, before, first := s.waves.enter(job, now)
	context.AfterFunc(ctx, func() { s.waves.leave(job, w) })
	if first {
		gather(w.ctx, before, now)
		w.swarm, w.err = s.launch(w, job, now.bytes)
		close(w.ready)
	}
	select {
	case <-w.ready:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if w.err == nil && w.step == now.step {
		w.swarm.Hold(now.holders)
	}
	return w.swarm, w.err
}

// withKeeper calls f in the loop, if this replica has a job's state. The error is a gRPC status.
func (s *service) withKeeper(ctx context.Context, job string, f func(*state.TrainState)) error {
	held := false
	err := s.loop.call(ctx, func() {
		if k := s.jobs.find(job).keeper(); k != nil {
			held = true
			f(k)
		}
	})
	switch {
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	case !held:
		return status.Errorf(codes.FailedPrecondition, "replica %s holds no state of job %s: ask another one", s.cfg.ID, job)
	}
	return nil
}

func (s *service) positionOf(job string, k *state.TrainState) position {
	p, now := position{step: k.Step(), chain: k.Chain(), bytes: k.StateBytes()}, s.fleet.clock()
	for name, w := range s.fleet.workers {
		if h := w.Heartbeat; w.Job == job && h.Ready && h.Step == uint64(p.step) && now-w.HeartbeatAt < holderAge {
			p.holders = append(p.holders, swarm.Source{Worker: name, Address: h.Address})
		}
	}
	return p
}

// enter adds a worker to the newest wave. If that one is too old, it is returned as before, and the
// worker is the first of a new one.
func (all *waves) enter(job string, now position) (w, before *wave, first bool) {
	all.lock.Lock()
	defer all.lock.Unlock()
	w = all.newest[job]
	if first = w == nil || w.outdated(now); first {
		before, w = w, &wave{ready: make(chan struct{})}
		w.ctx, w.cancel = context.WithCancel(context.Background())
		if all.newest == nil {
			all.newest = map[string]*wave{}
		}
		all.newest[job] = w
	}
	w.workers++
	return w, before, first
}

func (w *wave) outdated(now position) bool {
	return !w.taken.IsZero() && w.step <= now.step && (w.step != now.step || w.chain != now.chain)
}

func (all *waves) leave(job string, w *wave) {
	all.lock.Lock()
	defer all.lock.Unlock()
	if w.workers--; w.workers > 0 {
		return
	}
	if w.cancel(); all.newest[job] == w {
		delete(all.newest, job)
	}
}

// gather waits for more workers: a moment, and while the wave before needs the link. State 0 lasts
// until the workers have it.
func gather(ctx context.Context, before *wave, now position) {
	each := time.Duration(now.bytes) * copyTime
	if now.step > 0 {
		sleep.For(ctx, min(each/16, maxGathering))
	}
	if before != nil {
		sleep.For(before.ctx, each-time.Since(before.taken))
	}
}

// launch copies the state for a wave, and makes its swarm.
func (s *service) launch(w *wave, job string, bytes int64) (*swarm.Swarm, error) {
	done, err := s.sending.await(w.ctx, bytes, false)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	context.AfterFunc(w.ctx, done)
	var snapshot func() *state.Snapshot
	var holders []swarm.Source
	err = s.withKeeper(w.ctx, job, func(k *state.TrainState) {
		snapshot, holders = k.DeferredSnapshot(), s.positionOf(job, k).holders
		s.waves.lock.Lock()
		defer s.waves.lock.Unlock()
		w.taken, w.step, w.chain = time.Now(), k.Step(), k.Chain()
	})
	if err != nil {
		return nil, err
	}
	made := swarmOf(job, snapshot())
	made.Hold(holders)
	return made, nil
}

func swarmOf(job string, c *state.Snapshot) *swarm.Swarm {
	head := &api.SwarmHead{Name: c.Name(job), Step: uint64(c.Step), Chain: c.Chain[:], Bytes: uint64(c.State.Bytes())}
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

package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/client"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/compute"
	"convoy/cluster/metrics"
	"convoy/cluster/place"
	"convoy/cluster/state"
	"convoy/cluster/swarm"
	"convoy/data/core"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/keys"
	"convoy/ps/wire"
	"convoy/worker/internal/stream"
)

// Config sets up a worker.
type Config struct {
	ID      string // one word, unique in the cluster
	Cluster string
	Threads int    // goroutines that compute, at most one for each core; 0 means 1
	Cache   string // folder for the examples and shards of data sets; empty keeps none on disk
	// CacheBytes bounds the files in Cache; 0 keeps all.
	CacheBytes int64
	// Store, if not nil, keeps the examples and shards instead of files in Cache.
	Store client.ShardCache
	// DataMemory bounds the part of a data set that is held in memory, in bytes; 0 is
	// core.MaxResidentBytes, which is also the most.
	DataMemory int64
	// Places has the folders and s3://bucket/prefix addresses below which this worker may read data
	// sets where they lie. It gets other sets from the coordinators.
	Places []string
	// Data opens the data sets of jobs like client.Sets.Open, in place of Cache and
	// DataMemory. It may be nil, or return nothing to leave a set to the worker.
	Data func(ctx, life context.Context, r job.Recipe) (*core.Set, *core.Lazy, error)
	// Features keeps the outputs of frozen layers. The workers of a process can share it, unless
	// they audit each other. If it is nil, the worker has its own, with the default limit.
	Features *compute.FeatureCache
	// Scores, if not nil, gets the network's outputs in evaluations.
	Scores *compute.Scores
	// Memory is how many bytes this process may have; 0: what the system says. Beside is
	// the number of workers in it where it coordinates too, and 0 where this worker has it
	// to itself.
	Memory    int64
	Beside    int
	Transport bus.Transport
	// Listen is the host:port for direct connections, over which workers all-reduce large
	// gradients and pass states on. If it is empty, the leader sums them. Advertise is the host:port at which
	// others reach it; empty: the listener's.
	Listen, Advertise string
	Keys              *keys.Ring // for direct connections; nil means no TLS
	// Replicas returns connections to some or all replicas as they are known now;
	// any that answers will do.
	Replicas func() []grpc.ClientConnInterface
	// ChunkFloats is the size of a chunk on the wire, 0 for the default; less where the
	// carrier takes less.
	ChunkFloats int
	Metrics     *metrics.Worker // nil: metrics are not exported
	Log         *zap.Logger
}

// Check reports the first thing that is wrong with the settings.
func (c *Config) Check() error {
	if err := bus.CheckName(c.ID); err != nil {
		return fmt.Errorf("worker id: %w", err)
	}
	if err := bus.CheckName(c.Cluster); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if c.Threads < 0 || c.Threads > 1024 {
		return fmt.Errorf("%d threads: give 1 to 1024", c.Threads)
	}
	if c.CacheBytes < 0 || c.DataMemory < 0 || c.DataMemory > core.MaxResidentBytes {
		return fmt.Errorf("%d bytes of shards on disk and %d in memory: give 0 or more, and at most %d in memory", c.CacheBytes, c.DataMemory, int64(core.MaxResidentBytes))
	}
	if c.Replicas == nil || len(c.Replicas()) == 0 {
		return errors.New("no coordinator to ask: give the address of at least one")
	}
	return nil
}

// ErrKilled as the cause of Run's context makes a worker stop as a crash would: without a
// goodbye.
var ErrKilled = errors.New("killed")

// Worker computes for one cluster.
type Worker struct {
	cfg      Config
	machine  *Machine
	mesh     *mesh.Mesh
	peer     *swarm.Peer
	gate     *Gate
	locating locating
	pool     *kernels.Pool
	poolLock poolLock
	turn     *turn
	inbox    chan func()
	done     chan struct{}
	started  time.Time
	tasks    sync.WaitGroup
	ctx      context.Context
	stop     context.CancelFunc
	current  *assignment          // the job, nil without one; owned by the loop
	meter    *stream.Meter        // of the job that is joined or being joined, else nil; owned by the loop
	busy     atomic.Int64         // when the loop began its event, in nanoseconds after started; 0: it is idle
	hello    atomic.Pointer[Send] // the last one sent
	warnings warnings             // owned by the loop
	refusals bus.Refusals         // owned by the loop
	allowed  *place.Allowed
	counts   counts // owned by the loop
}

// New returns a worker that listens. After it succeeds, call Run.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	cfg.Threads = max(cfg.Threads, 1)
	cfg.Memory = cmp.Or(cfg.Memory, host.Memory())
	cfg.DataMemory = cmp.Or(cfg.DataMemory, core.MaxResidentBytes)
	if cfg.Features == nil {
		cfg.Features = compute.NewFeatureCache(compute.DefaultFeatureCacheBytes)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = metrics.NewWorker()
	}
	cfg.ChunkFloats = state.ChunkFloatsOn(cfg.Transport, cfg.ChunkFloats)
	w := &Worker{poolLock: newPoolLock(), turn: newTurn(), counts: counts{metrics: cfg.Metrics}, cfg: cfg, inbox: make(chan func(), 1024), done: make(chan struct{}), started: time.Now()}
	w.gate = &Gate{Cluster: cfg.Cluster, Self: cfg.ID, Incarnation: fmt.Sprintf("%016x-%s", w.started.UnixNano(), rand.Text())}
	var err error
	if w.allowed, err = place.Allow(cfg.Places...); err != nil {
		return nil, err
	}
	w.peer = w.newPeer()
	if w.mesh, err = mesh.Open(mesh.Options{Name: bus.WorkerInbox(cfg.Cluster, cfg.ID), Listen: cfg.Listen, Receive: w.receive, Answer: w.peer.Answer, Keys: cfg.Keys, Log: cfg.Log}); err != nil {
		return nil, err
	}
	bus.Show(cfg.Transport, &cfg.Metrics.Process, w.mesh)
	if cfg.Keys != nil {
		cfg.Metrics.Key(cfg.Keys.SavedExpires)
	}
	w.machine = NewMachine(MachineConfig{
		Memory:  uint64(cfg.Memory),
		Cluster: cfg.Cluster, Self: cfg.ID, Threads: cfg.Threads, ChunkFloats: cfg.ChunkFloats,
		Incarnation: w.gate.Incarnation, Address: cmp.Or(cfg.Advertise, w.mesh.Address()), OwnSum: bus.Copies(cfg.Transport),
	})
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w, nil
}

// stopLimit is how long Run waits for arithmetic that is no longer needed.
const stopLimit = 100 * time.Millisecond

// Run works until ctx ends. Then it says goodbye, so that others get its blocks, waits for
// its goroutines and returns. It does not wait for long arithmetic, because a large
// network computes for many seconds between two looks at ctx. That ends later, and its
// result is dropped. If the bus keeps refusing the worker, Run ends too, and returns the cause.
func (w *Worker) Run(ctx context.Context) error {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	refused := make(chan error, 1)
	w.pool = kernels.NewPool(threads.Usable(w.cfg.Threads))
	statePool := kernels.NewPool(w.pool.Threads()) // for the machine, since pool may be busy
	w.machine.cfg.Runner = statePool
	leave, err := w.listen()
	if err != nil {
		w.stop()
		leave()
		w.pool.Close()
		statePool.Close()
		return fmt.Errorf("worker %s: subscribe: %w", w.cfg.ID, errors.Join(err, w.mesh.Close()))
	}
	if w.cfg.Cache != "" {
		w.task(func(context.Context) { w.cached(tryCache(w.cfg.Cache)) })
	}
	beats := time.NewTicker(helloEvery)
	defer beats.Stop()
	w.task(func(ctx context.Context) { w.beat(ctx, beats.C) })
	looped, ended := make(chan struct{}), make(chan struct{})
	go func() {
		if err := w.loop(ctx, beats); err != nil {
			refused <- w.tellWhy(ctx, err)
		}
		close(looped)
		giveUp()
	}()
	<-ctx.Done()
	limit := time.NewTimer(stopLimit)
	defer limit.Stop()
	atEvent := false // the loop is busy, for example with a large gradient
	select {
	case <-looped:
	case <-limit.C:
		atEvent = true
		limit.Reset(0)
		if hello := w.hello.Load(); hello != nil && !killed(ctx) {
			w.farewell(hello)
		}
	}
	close(w.done)
	w.stop()
	go func() {
		defer close(ended)
		<-looped
		leave()
		if w.current != nil {
			w.current.close()
		}
		w.tasks.Wait()
		w.pool.Close()
		statePool.Close()
	}()
	select {
	case <-ended:
	case <-limit.C:
		if !atEvent && !w.poolLock.held() {
			<-ended
		}
	}
	select {
	case err = <-refused:
	default:
	}
	return errors.Join(err, w.mesh.Close())
}

// listen subscribes to messages for this worker, and to hellos of others with its name.
func (w *Worker) listen() (leave func(), err error) {
	leave = func() {}
	for _, subject := range []string{bus.WorkerInbox(w.cfg.Cluster, w.cfg.ID), bus.HeartbeatSubject(w.cfg.Cluster, w.cfg.ID)} {
		stop, err := w.cfg.Transport.Subscribe(subject, w.receive)
		if err != nil {
			return leave, err
		}
		before := leave
		leave = func() { before(); stop() }
	}
	return leave, nil
}

// farewell says goodbye for a loop that is busy.
func (w *Worker) farewell(last *Send) {
	e := proto.CloneOf(last.Message.Envelope)
	e.GetHello().Leaving = true
	_ = w.cfg.Transport.Publish(last.Subject, bus.Message{Envelope: e}) // if it is lost, the worker is missed soon
}

// killed reports whether the worker is to stop without a goodbye.
func killed(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrKilled) }

// loop ticks as often as the machine needs it. It stops beats while there is no job. It returns
// nil when ctx ends, or else a refusal that lasts.
func (w *Worker) loop(ctx context.Context, beats *time.Ticker) error {
	ticker := time.NewTicker(wire.TickInterval)
	defer ticker.Stop()
	w.locate("")
	for every := wire.TickInterval; ; {
		if needed := w.machine.TickInterval(); needed != every {
			every = needed
			ticker.Reset(every)
			if beats.Stop(); every == wire.TickInterval {
				beats.Reset(helloEvery)
			}
		}
		select {
		case <-ctx.Done():
			if !killed(ctx) {
				w.step(Leave{})
			}
			return nil
		case f := <-w.inbox:
			f()
		case <-ticker.C:
			for range len(w.inbox) { // what came before the tick
				(<-w.inbox)()
			}
			if err := w.lastingRefusal(); err != nil {
				w.step(Leave{})
				return err
			}
			w.step(Tick{Received: w.mesh.Stats().ReceivedBytes, Unreached: w.mesh.Unreached(), Loading: w.meter.Loading()})
			if w.gate.NeedsClusterID() && time.Since(w.locating.at) >= askEvery {
				w.locate("")
			}
			if every == wire.IdleTickInterval {
				ticker.Reset(coalesce.Until(time.Now(), every))
			}
		}
	}
}

// stuckAfter is how long one event may take before the worker counts as silent.
const stuckAfter = 10 * time.Second

// beat repeats the last hello while the loop takes long for an event, such as applying a
// large gradient.
func (w *Worker) beat(ctx context.Context, beats <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-beats:
		}
		busy, hello := w.busy.Load(), w.hello.Load()
		if took := time.Since(w.started) - time.Duration(busy); busy != 0 && hello != nil && took > helloEvery && took < stuckAfter {
			_ = w.cfg.Transport.Publish(hello.Subject, hello.Message) // the next hello follows soon
		}
	}
}

func (w *Worker) receive(m bus.Message) {
	w.call(func() {
		defer m.Buffer.Release()
		switch err := w.gate.In(w.clock(), m); {
		case err != nil:
			w.refused(m.Reject(err))
		case m.GetHello() == nil:
			w.step(Received{m})
		}
	})
}

// post brings an event into the loop.
func (w *Worker) post(ev Event) { w.call(func() { w.step(ev) }) }

// call runs f in the loop. It waits while the inbox is full, and drops f once the loop has
// ended.
func (w *Worker) call(f func()) {
	select {
	case w.inbox <- f:
	case <-w.done:
	}
}

// clock is the machine's time.
func (w *Worker) clock() time.Duration { return time.Since(w.started) }

func (w *Worker) step(ev Event) {
	w.busy.Store(int64(w.clock()))
	defer w.busy.Store(0)
	if j, ok := ev.(prepared); ok {
		w.settle(j)
		ev = j.Joined
	}
	w.count(ev)
	row := isRow(ev)
	if row {
		failpoint.Pass(failpoint.WorkerBeforeApply)
	}
	actions := w.decideTimed(ev)
	if row {
		failpoint.Pass(failpoint.WorkerAfterApply)
	}
	for _, a := range actions {
		w.carryOut(a)
	}
}

// isRow reports whether an event closes a gradient, which is then applied if its chunks
// are here.
func isRow(ev Event) bool {
	received, ok := ev.(Received)
	return ok && received.ClosingRow() != nil
}

// task runs f in the background until the worker stops.
func (w *Worker) task(f func(ctx context.Context)) { w.tasks.Go(func() { f(w.ctx) }) }

// prepared is the result of a Join: the machine's event, and what the shell needs.
type prepared struct {
	Joined
	assignment *assignment
}

// settle takes over a job that was prepared, unless it is no longer wanted.
func (w *Worker) settle(j prepared) {
	if j.assignment == nil {
		return
	}
	if j.Job.ID != w.machine.out.Job || w.current != nil {
		w.task(func(context.Context) { j.assignment.close() })
		return
	}
	w.current, w.meter = j.assignment, j.assignment.meter
	w.counts.joined()
}

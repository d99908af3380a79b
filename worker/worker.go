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
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/place"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/swarm"
	"convoy/internal/data/core"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/host"
	"convoy/internal/system/sleep"
	"convoy/job"
	"convoy/kernels"
	"convoy/keys"
	"convoy/nn"
	"convoy/ps/wire"
	"convoy/worker/internal/stream"
)

// Config holds the settings of a Worker.
type Config struct {
	// ID is the worker's name: one word that is unique in the cluster.
	ID string
	// Machine is the name under which operators drain the worker. It should stay the same when the
	// worker restarts with another ID. "" means ID.
	Machine string
	// FormerMachine is the name that release 8 gave the machine, or "" if it is the same.
	FormerMachine string
	// HostIDs identify the worker's host, and begin with its host name. If a worker restarts with another ID and
	// shares one of them with its former process, it keeps its health record.
	HostIDs     []string
	ClusterName string
	// Threads is the number of compute threads, of which the worker uses at
	// most one for each core. 0 means 1.
	Threads int
	// Device computes the networks in place of the CPU, unless it is nil. The workers of one process can share it.
	Device nn.Device
	// DeviceNote, if not nil, is told why a job's network has left Device for the CPU. The log says so too.
	DeviceNote func(message string)
	// CacheDir is the folder in which the worker caches the examples and shards of
	// datasets. "" disables the disk cache.
	CacheDir string
	// MaxCacheBytes limits the total size of the files in the disk cache. 0 means no limit.
	MaxCacheBytes int64
	// ShardCache, if not nil, caches the examples and shards of datasets in place of
	// the cache folder.
	ShardCache client.ShardCache
	// MaxDatasetMemoryBytes limits how many bytes of a dataset the worker holds in memory. 0 means
	// core.MaxResidentBytes, which is also the maximum.
	MaxDatasetMemoryBytes int64
	// AllowedDatasetLocations lists the folders and s3://bucket/prefix addresses under which this worker may read datasets
	// directly. The worker downloads all other datasets from the coordinators.
	AllowedDatasetLocations []string
	// OpenDataset, if not nil, opens a job's dataset like client.Sets.Open, bypassing the worker's disk cache and
	// memory limit. If it returns neither a dataset nor an error, the worker opens the dataset itself.
	OpenDataset func(ctx, life context.Context, r job.Recipe) (*core.Set, *core.Lazy, error)
	// FeatureCache caches the outputs of frozen layers. The workers of one process can share a cache, unless they
	// audit each other's results. If it is nil, the worker creates a cache with the default limit.
	FeatureCache *compute.FeatureCache
	// EvaluationOutputCache, if not nil, records the network's outputs for each example in
	// evaluation steps.
	EvaluationOutputCache *compute.EvaluationOutputCache
	// MemoryBytes is how many bytes this process may use. 0 means the limit that the operating system reports.
	MemoryBytes int64
	// ColocatedWorkerCount is the number of workers in this process if the process also runs a coordinator. They then
	// share the memory. It is 0 if this worker has the process to itself.
	ColocatedWorkerCount int
	Transport            bus.Transport
	// ListenAddress is the host:port for direct TCP connections, over which workers all-reduce large gradients and
	// send each other snapshots. If it is empty, the leader sums the gradients.
	ListenAddress string
	// AdvertiseAddress is the host:port at which other processes reach this worker. "" means the listener's address.
	AdvertiseAddress string
	// TLSKeys holds the TLS keys for the worker's direct TCP connections. nil
	// disables TLS.
	TLSKeys *keys.Ring
	// CoordinatorConns returns gRPC connections to some or all of the currently known coordinators. The worker
	// needs only one of them to respond.
	CoordinatorConns func() []grpc.ClientConnInterface
	// ChunkFloats is the number of floats in one gradient message, or 0 for the default. It is reduced if
	// the transport's payload limit is smaller.
	ChunkFloats int
	// Metrics receives the worker's Prometheus metrics. If it is nil, the
	// metrics are not exported.
	Metrics *metrics.Worker
	Log     *zap.Logger
}

// Validate validates the configuration, and returns the first error that it finds.
func (c *Config) Validate() error {
	if err := bus.CheckName(c.ID); err != nil {
		return fmt.Errorf("worker id: %w", err)
	}
	if err := bus.CheckName(cmp.Or(c.Machine, c.ID)); err != nil {
		return fmt.Errorf("machine: %w", err)
	}
	if err := bus.CheckName(c.ClusterName); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if c.Threads < 0 || c.Threads > 1024 {
		return fmt.Errorf("%d threads: give 1 to 1024", c.Threads)
	}
	if c.MaxCacheBytes < 0 || c.MaxDatasetMemoryBytes < 0 || c.MaxDatasetMemoryBytes > core.MaxResidentBytes {
		return fmt.Errorf("%d bytes of shards on disk and %d in memory: give 0 or more, and at most %d in memory", c.MaxCacheBytes, c.MaxDatasetMemoryBytes, int64(core.MaxResidentBytes))
	}
	if c.CoordinatorConns == nil || len(c.CoordinatorConns()) == 0 {
		return errors.New("no coordinator to ask: give the address of at least one")
	}
	return nil
}

// ErrKilled simulates a crash. If it is the cancellation cause of Run's context, the worker stops without
// sending a final heartbeat.
var ErrKilled = errors.New("killed")

// Worker is a worker process of one cluster. It is the driver of the pure state
// machine Machine: it turns messages, timers and the results of background
// tasks into events, and executes the resulting actions.
//
// One goroutine, the event loop, owns machine, gate, statusQuery, currentJob,
// dataLoadMeter, warnings, rejectionTracker and recorder. Other goroutines
// reach those fields only through runInEventLoop.
type Worker struct {
	cfg     Config
	machine *Machine
	// peerMesh manages the worker's direct TCP connections to other workers and
	// to replicas.
	peerMesh        *mesh.Mesh
	swarmPeer       *swarm.LocalPeer
	gate            *MessageGate
	statusQuery     statusQueryState
	computePool     *kernels.Pool
	computePoolLock computePoolLock
	jobSlot         *exclusiveJobSlot
	eventQueue      chan func()
	// done is closed when the worker stops. That unblocks goroutines that wait
	// to queue an event.
	done            chan struct{}
	startedAt       time.Time
	backgroundTasks sync.WaitGroup
	ctx             context.Context
	cancelTasks     context.CancelFunc
	// currentJob holds the dataset and network of the worker's job. It is nil
	// while no job is loaded.
	currentJob *loadedJob
	// dataLoadMeter collects the download and wait statistics for the dataset
	// of the worker's job. It is nil while no job is loaded or loading.
	dataLoadMeter *stream.DataLoadMeter
	// eventStartedNanos is the worker's uptime when the event loop began to
	// handle its current event. It is 0 between events.
	eventStartedNanos atomic.Int64
	// lastHeartbeat is the worker's most recent heartbeat. Another goroutine
	// publishes it again while the event loop is busy.
	lastHeartbeat    atomic.Pointer[Send]
	warnings         activeWarnings
	rejectionTracker bus.RejectionTracker
	// allowedDatasetLocations lists the folders and S3 prefixes from which the
	// worker may read datasets directly.
	allowedDatasetLocations *place.Allowlist
	recorder                metricsRecorder
}

// New returns a worker whose port for direct connections is already open. After New succeeds, call Run.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Threads = max(cfg.Threads, 1)
	cfg.MemoryBytes = cmp.Or(cfg.MemoryBytes, host.Memory())
	cfg.MaxDatasetMemoryBytes = cmp.Or(cfg.MaxDatasetMemoryBytes, core.MaxResidentBytes)
	if cfg.FeatureCache == nil {
		cfg.FeatureCache = compute.NewFeatureCache(compute.DefaultFeatureCacheBytes)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = metrics.NewWorker()
	}
	cfg.ChunkFloats = state.ChunkFloatsForTransport(cfg.Transport, cfg.ChunkFloats)
	w := &Worker{computePoolLock: newComputePoolLock(), jobSlot: newExclusiveJobSlot(), recorder: metricsRecorder{metrics: cfg.Metrics}, cfg: cfg, eventQueue: make(chan func(), 1024), done: make(chan struct{}), startedAt: time.Now()}
	w.gate = &MessageGate{ClusterName: cfg.ClusterName, WorkerID: cfg.ID, Incarnation: fmt.Sprintf("%016x-%s", w.startedAt.UnixNano(), rand.Text())}
	var err error
	w.allowedDatasetLocations, err = place.NewAllowlist(cfg.AllowedDatasetLocations...)
	if err != nil {
		return nil, err
	}
	w.swarmPeer = w.newSwarmPeer()
	w.peerMesh, err = mesh.Open(mesh.Options{SelfName: bus.WorkerInboxSubject(cfg.ClusterName, cfg.ID), ListenAddress: cfg.ListenAddress, OnMessage: w.receiveMessage, ServeSideChannel: w.swarmPeer.ServeConn, TLSKeys: cfg.TLSKeys, Log: cfg.Log})
	if err != nil {
		return nil, err
	}
	bus.RegisterMetrics(cfg.Transport, &cfg.Metrics.Process, w.peerMesh)
	if cfg.TLSKeys != nil {
		cfg.Metrics.RegisterTLSKeyExpiry(cfg.TLSKeys.SavedExpires)
	}
	w.machine = NewMachine(MachineConfig{
		MemoryBytes: uint64(cfg.MemoryBytes),
		ClusterName: cfg.ClusterName, WorkerID: cfg.ID, MachineName: cfg.Machine, FormerMachineName: cfg.FormerMachine, HostIDs: cfg.HostIDs, Threads: cfg.Threads, ChunkFloats: cfg.ChunkFloats,
		Incarnation: w.gate.Incarnation, AdvertiseAddress: cmp.Or(cfg.AdvertiseAddress, w.peerMesh.ListenAddress()), CanKeepGradientIfSoleWorker: bus.SerializesMessages(cfg.Transport),
	})
	w.ctx, w.cancelTasks = context.WithCancel(context.Background())
	return w, nil
}

// shutdownGracePeriod is how long Run waits for a running computation or update during shutdown. The result
// is not needed, so a longer wait would only delay the exit.
const shutdownGracePeriod = 100 * time.Millisecond

// Run runs the worker until ctx ends. It then sends a final heartbeat, so that the leader reassigns the
// worker's micro-batches immediately, waits for its goroutines and returns.
//
// Run does not wait for a long computation, because a large network may compute for many seconds without
// checking ctx. Such a computation ends later, and its result is dropped. If the bus keeps rejecting the
// worker's messages, Run ends early and returns the cause.
func (w *Worker) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rejected := make(chan error, 1)
	w.computePool = kernels.NewPool(threads.Usable(w.cfg.Threads))
	// Optimizer updates run in the event loop, and get a separate thread
	// pool, because a background computation may be using the compute pool.
	statePool := kernels.NewPool(w.computePool.Threads())
	w.machine.cfg.OptimizerThreadPool = statePool
	unsubscribe, err := w.subscribeToInbox()
	if err != nil {
		w.cancelTasks()
		unsubscribe()
		w.computePool.Close()
		statePool.Close()
		return fmt.Errorf("worker %s: subscribe: %w", w.cfg.ID, errors.Join(err, w.peerMesh.Close()))
	}
	if w.cfg.CacheDir != "" {
		w.startTask(func(context.Context) { w.onCacheWriteResult(checkCacheWritable(w.cfg.CacheDir)) })
	}
	heartbeatTicker := time.NewTicker(heartbeatInterval)
	defer heartbeatTicker.Stop()
	w.startTask(func(ctx context.Context) { w.repeatHeartbeatWhileBusy(ctx, heartbeatTicker.C) })
	loopDone, cleanupDone := make(chan struct{}), make(chan struct{})
	go func() {
		if err := w.runEventLoop(ctx, heartbeatTicker); err != nil {
			rejected <- w.reportExitCause(ctx, err)
		}
		close(loopDone)
		cancel()
	}()
	<-ctx.Done()
	grace := time.NewTimer(shutdownGracePeriod)
	defer grace.Stop()
	// loopBusy records that the event loop was still handling an event,
	// such as a large gradient, when the shutdown grace period ended.
	loopBusy := false
	select {
	case <-loopDone:
	case <-grace.C:
		loopBusy = true
		grace.Reset(0)
		if heartbeat := w.lastHeartbeat.Load(); heartbeat != nil && !wasKilled(ctx) {
			w.sendFinalHeartbeat(heartbeat)
		}
	}
	close(w.done)
	w.cancelTasks()
	go func() {
		defer close(cleanupDone)
		<-loopDone
		unsubscribe()
		if w.currentJob != nil {
			w.currentJob.close()
		}
		w.backgroundTasks.Wait()
		w.computePool.Close()
		statePool.Close()
	}()
	select {
	case <-cleanupDone:
	case <-grace.C:
		if !loopBusy && !w.computePoolLock.isHeld() {
			<-cleanupDone
		}
	}
	select {
	case err = <-rejected:
	default:
	}
	return errors.Join(err, w.peerMesh.Close())
}

// subscribeToInbox subscribes to the messages that are addressed to this
// worker. It also subscribes to the heartbeats under this worker's ID, so that
// the worker can detect another process with the same ID.
func (w *Worker) subscribeToInbox() (unsubscribe func(), err error) {
	unsubscribe = func() {}
	for _, subject := range []string{bus.WorkerInboxSubject(w.cfg.ClusterName, w.cfg.ID), bus.WorkerHeartbeatSubject(w.cfg.ClusterName, w.cfg.ID)} {
		stop, err := w.cfg.Transport.Subscribe(subject, w.receiveMessage)
		if err != nil {
			return unsubscribe, err
		}
		before := unsubscribe
		unsubscribe = func() { before(); stop() }
	}
	return unsubscribe, nil
}

// sendFinalHeartbeat announces the worker's shutdown when the event loop is too busy to do so. It publishes
// a copy of the last heartbeat that is marked as leaving.
func (w *Worker) sendFinalHeartbeat(last *Send) {
	e := proto.CloneOf(last.Message.Envelope)
	e.GetHello().Leaving = true
	// If the final heartbeat is lost, the leader's failure detector notices
	// the worker's exit.
	_ = w.cfg.Transport.Publish(last.Subject, bus.Message{Envelope: e})
}

// wasKilled reports whether ctx was cancelled with ErrKilled, so that no final heartbeat may be sent.
func wasKilled(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrKilled) }

// runEventLoop handles queued events, and sends Ticks at the interval that the state machine asks for. It
// stops heartbeatTicker while the worker has no job. It returns nil when ctx ends, or an error if messages
// are rejected persistently.
func (w *Worker) runEventLoop(ctx context.Context, heartbeatTicker *time.Ticker) error {
	ticker := time.NewTicker(wire.TickInterval)
	defer ticker.Stop()
	w.startStatusQuery("")
	for interval := wire.TickInterval; ; {
		if needed := w.machine.TickInterval(); needed != interval {
			interval = needed
			ticker.Reset(interval)
			heartbeatTicker.Stop()
			if interval == wire.TickInterval {
				heartbeatTicker.Reset(heartbeatInterval)
			}
		}
		select {
		case <-ctx.Done():
			if !wasKilled(ctx) {
				w.handleEvent(ShutdownRequested{})
			}
			return nil
		case f := <-w.eventQueue:
			f()
		case <-ticker.C:
			// Handle the events that were queued before the timer fired, and only
			// then the Tick.
			for range len(w.eventQueue) {
				(<-w.eventQueue)()
			}
			if err := w.checkPersistentRejections(); err != nil {
				w.handleEvent(ShutdownRequested{})
				return err
			}
			w.handleEvent(Tick{DirectBytesReceived: w.peerMesh.Stats().ReceivedBytes, UnreachablePeers: w.peerMesh.UnreachablePeers(), DataLoadingStats: w.dataLoadMeter.LoadingStats()})
			if w.gate.NeedsClusterID() && time.Since(w.statusQuery.lastQueryAt) >= clusterIDPollInterval {
				w.startStatusQuery("")
			}
			if interval == wire.IdleTickInterval {
				ticker.Reset(sleep.UntilTick(time.Now(), interval))
			}
		}
	}
}

// stuckEventTimeout is how long the event loop may spend on one event before heartbeats stop. It allows for
// the update of a large model, but lets the leader replace a worker whose event loop hangs.
const stuckEventTimeout = 10 * time.Second

// repeatHeartbeatWhileBusy publishes the last heartbeat again while the event loop is busy with one long
// event, such as applying a large gradient. The leader would otherwise declare the worker dead.
func (w *Worker) repeatHeartbeatWhileBusy(ctx context.Context, ticks <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		eventStartedNanos, heartbeat := w.eventStartedNanos.Load(), w.lastHeartbeat.Load()
		if eventStartedNanos == 0 || heartbeat == nil {
			continue
		}
		if busyFor := time.Since(w.startedAt) - time.Duration(eventStartedNanos); busyFor > heartbeatInterval && busyFor < stuckEventTimeout {
			// A failure to publish a heartbeat is ignored, because the next
			// heartbeat follows soon.
			_ = w.cfg.Transport.Publish(heartbeat.Subject, heartbeat.Message)
		}
	}
}

func (w *Worker) receiveMessage(m bus.Message) {
	w.runInEventLoop(func() {
		defer m.Buffer.Release()
		switch err := w.gate.CheckIncoming(w.uptime(), m); {
		case err != nil:
			w.onMessageRejected(m.NewRejection(err))
		case m.GetHello() == nil:
			w.handleEvent(MessageReceived{m})
		}
	})
}

// postEvent queues an event for the state machine. It must not be called from the event loop.
func (w *Worker) postEvent(ev Event) { w.runInEventLoop(func() { w.handleEvent(ev) }) }

// runInEventLoop queues f to run in the event loop. It blocks while the queue is full, and drops f once the
// worker has stopped.
func (w *Worker) runInEventLoop(f func()) {
	select {
	case w.eventQueue <- f:
	case <-w.done:
	}
}

// uptime returns the time since the worker was created, which is the clock of the state machine.
func (w *Worker) uptime() time.Duration { return time.Since(w.startedAt) }

// handleEvent passes an event to the state machine, and executes the resulting actions. Only the event loop
// may call it.
func (w *Worker) handleEvent(ev Event) {
	w.eventStartedNanos.Store(int64(w.uptime()))
	defer w.eventStartedNanos.Store(0)
	if j, ok := ev.(preparedJobEvent); ok {
		w.installLoadedJob(j)
		ev = j.JobPrepared
	}
	w.recordEventMetrics(ev)
	row := carriesLedgerRow(ev)
	if row {
		failpoint.Pass(failpoint.WorkerBeforeApply)
	}
	actions := w.stepMachineMeasuringCPUWait(ev)
	if row {
		failpoint.Pass(failpoint.WorkerAfterApply)
	}
	for _, a := range actions {
		w.executeAction(a)
	}
}

// carriesLedgerRow reports whether an event delivers a ledger row, the leader's
// record of a step. The row is the last message of a gradient, so the event
// triggers the parameter update if all chunks have arrived.
func carriesLedgerRow(ev Event) bool {
	received, ok := ev.(MessageReceived)
	return ok && received.ClosingRow() != nil
}

// startTask runs f in a goroutine that Run waits for. The context of f ends when the worker stops.
func (w *Worker) startTask(f func(ctx context.Context)) { w.backgroundTasks.Go(func() { f(w.ctx) }) }

// preparedJobEvent is the result of loading a job. It pairs the event for the state machine with the job's
// resources, which the driver keeps.
type preparedJobEvent struct {
	JobPrepared
	loaded *loadedJob
}

// installLoadedJob makes a newly loaded job the worker's current job. It closes the job instead if the state
// machine has moved to another job, or if a job is installed already.
func (w *Worker) installLoadedJob(j preparedJobEvent) {
	if j.loaded == nil {
		return
	}
	if j.Job.ID != w.machine.outbox.JobID || w.currentJob != nil {
		w.startTask(func(context.Context) { j.loaded.close() })
		return
	}
	w.currentJob, w.dataLoadMeter = j.loaded, j.loaded.dataLoadMeter
	w.recorder.onJobJoined()
}

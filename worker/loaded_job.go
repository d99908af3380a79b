package worker

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/worker/internal/stream"
)

// A loadedJob holds the resources that a worker needs to compute for one job:
// the dataset, the network bound to a thread pool, and the subscription to the
// job's gradients. A background task builds it, and then hands it to the event
// loop. computePoolLock guards computer, featureCacheGeneration, extraction and
// featureDownloads.
type loadedJob struct {
	job          *state.Job
	net          *nn.Net
	computer     *compute.Computer
	memoryBudget models.Budget
	// featureCacheGeneration is the version of the cached outputs of frozen
	// layers. If an action names another version, the cache is discarded.
	featureCacheGeneration int
	// extraction is the state of the job's most recent feature extraction pass,
	// or nil before the first pass.
	extraction *featureExtraction
	// featureDownloads lists the peer-to-peer downloads of frozen layers'
	// outputs in the current training stage.
	featureDownloads     []*featureDownload
	gradientSubscription gradientSubscription
	// stateFetchedAt is when the last download of a snapshot of this job ended.
	// The event loop owns this field.
	stateFetchedAt time.Time
	// releaseBufferPool ends this job's use of the process-wide pool of
	// reusable float buffers.
	releaseBufferPool func()

	// ctx is cancelled when the worker leaves the job.
	ctx           context.Context
	cancel        context.CancelFunc
	dataset       jobDataset
	dataLoadMeter *stream.DataLoadMeter

	// computePoolLock points to the worker's lock for the compute thread pool, which
	// all jobs share.
	computePoolLock *computePoolLock
	// releaseResources waits for the job's data loads, frees the thread pool's
	// scratch memory, and lets the next job use the worker's memory.
	releaseResources func()
}

// newLoadedJob binds a job's network and dataset to a thread pool.
func (w *Worker) newLoadedJob(ctx context.Context, j *state.Job, net *nn.Net, d jobDataset, pool *kernels.Pool) (*loadedJob, error) {
	c, err := compute.New(ctx, j, net, d.set, d.lazyShards, pool)
	if err != nil {
		return nil, err
	}
	c.SetEvaluationOutputCache(w.cfg.EvaluationOutputCache)
	if d.stream != nil {
		c.SetPrefetcher(d.stream)
	}
	return &loadedJob{job: j, net: net, computer: c, dataset: d, computePoolLock: &w.computePoolLock}, nil
}

// close cancels the job, waits until its computations and data loads have stopped, and frees its resources.
func (lj *loadedJob) close() {
	lj.cancel()
	lj.gradientSubscription.close()
	lj.computePoolLock.acquire()
	defer lj.computePoolLock.release()
	lj.stopFeatureDownloads()
	lj.computer.Close()
	lj.releaseBufferPool()
	lj.releaseResources()
}

// prepareJob loads a job, and returns the event that reports the result, or nil if ctx ends first.
//
// It subscribes to the job's gradients before the state is fetched, so that no gradient is missed between
// the two. If the NATS servers learn of the subscription too late, the state machine fetches the missed
// gradients.
func (w *Worker) prepareJob(ctx context.Context, jobID string, meter *stream.DataLoadMeter) Event {
	lj, err := w.loadJob(ctx, jobID, meter)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil
	case err != nil:
		return JobPrepared{JobID: jobID, Err: err}
	}
	b := lj.memoryBudget
	return preparedJobEvent{JobPrepared{JobID: jobID, Job: lj.job, MaxBlockMicroBatches: b.Widest, AllowEarlyOptimizerUpdate: w.shouldStartOptimizerEarly(lj), HasSharedFeatureExtraction: lj.computer.HasSharedFeatures(), MemoryLimits: MemoryLimits{b.Ahead, b.Early, !b.Copy}}, lj}
}

// fetchRecipe asks a coordinator for the job's recipe: its network, dataset, hyperparameters and seed.
func (w *Worker) fetchRecipe(ctx context.Context, jobID string) (job.Recipe, error) {
	status, err := client.Ask(ctx, w.cfg.CoordinatorConns, 5*time.Second, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.JobStatus, error) {
		return api.NewJobsClient(conn).Status(ctx, &api.JobRequest{Job: jobID}, grpc.WaitForReady(true))
	})
	if err != nil {
		return job.Recipe{}, fmt.Errorf("ask for the job: %w", err)
	}
	return job.ParseRecipe([]byte(status.Recipe))
}

// loadJob waits until the previous job has released the worker's memory. It then opens the job's dataset,
// builds its network and subscribes to its gradients.
func (w *Worker) loadJob(ctx context.Context, jobID string, meter *stream.DataLoadMeter) (*loadedJob, error) {
	recipe, err := w.fetchRecipe(ctx, jobID)
	if err != nil {
		return nil, err
	}
	net, err := models.ForRecipe(recipe)
	if err != nil {
		return nil, err
	}
	net = net.On(w.cfg.Device, w.deviceNote(jobID))
	if err := w.jobSlot.acquire(ctx); err != nil {
		return nil, err
	}
	lifetime, cancel := context.WithCancel(w.ctx)
	free, done := w.jobSlot.release, false
	// If loading the job fails or panics, release its resources, so that
	// the next job can load.
	defer func() {
		if !done {
			cancel()
			free()
		}
	}()
	budget, err := w.memoryBudget(net, recipe)
	if err != nil {
		return nil, err
	}
	host.MakeRoom(budget.Bytes - models.ProcessBytes)
	d, err := w.openDataset(ctx, lifetime, recipe, budget.Data, meter)
	if err != nil {
		return nil, fmt.Errorf("data set %s: %w", recipe.Data.Name, err)
	}
	pool, releasePool := w.poolForJob(jobID, budget.Threads)
	free = func() { d.waitForLoads(); releasePool(); w.jobSlot.release() }
	lj, err := w.newLoadedJob(ctx, state.NewJob(jobID, recipe), net, d, pool)
	if err != nil {
		return nil, err
	}
	if err := w.fetchTeacher(ctx, lifetime, lj, meter); err != nil {
		return nil, err
	}
	lj.ctx, lj.cancel, lj.memoryBudget, lj.releaseResources, lj.dataLoadMeter = lifetime, cancel, budget, free, meter
	if budget.Evaluated > 0 {
		lj.computer.LimitEvaluationBatchSize(budget.Evaluated)
	}
	// A running computation is abandoned when the worker leaves the job,
	// because the next job needs the cores.
	lj.computer.SetCancelChannel(lifetime.Done())
	lj.gradientSubscription.subscribe = func() (func(), error) {
		return w.cfg.Transport.Subscribe(bus.JobBroadcastSubject(w.cfg.ClusterName, jobID), w.receiveMessage)
	}
	if err := lj.gradientSubscription.reconcile(); err != nil {
		return nil, err
	}
	lj.computer.UseFeatureCache(w.cfg.FeatureCache, budget.Features)
	lj.releaseBufferPool, done = floats.Keep(), true
	return lj, nil
}

// deviceNote returns the function that reports why a network of a job has left the worker's device.
func (w *Worker) deviceNote(jobID string) func(message string) {
	return func(message string) {
		w.cfg.Log.Warn("the CPU computes in place of the GPU", zap.String("job", jobID), zap.String("error", message))
		if w.cfg.DeviceNote != nil {
			w.cfg.DeviceNote(message)
		}
	}
}

// poolForJob returns a pool of threadCount compute threads for a job, and a
// function that frees the pool's scratch memory.
func (w *Worker) poolForJob(jobID string, threadCount int) (pool *kernels.Pool, release func()) {
	if threadCount == w.computePool.Threads() {
		return w.computePool, w.computePool.Reset
	}
	w.cfg.Log.Warn("memory is short, so fewer threads compute", zap.String("job", jobID), zap.Int("count", threadCount))
	pool = kernels.NewPool(threadCount)
	return pool, pool.Close
}

// memoryBudget divides this worker's memory among the needs of a job. It returns an error if the job does
// not fit. The caller must hold the exclusiveJobSlot.
func (w *Worker) memoryBudget(net *nn.Net, r job.Recipe) (models.Budget, error) {
	need, err := models.NeedOf(r)
	if err != nil {
		return models.Budget{}, err
	}
	who, memory, builtin := "worker "+w.cfg.ID, w.cfg.MemoryBytes, core.Builtin(r.Data.Name)
	switch {
	case w.cfg.ColocatedWorkerCount > 0:
		memory = need.Share(memory, w.cfg.ColocatedWorkerCount)
	case !builtin && w.jobSlot.residentBuiltinDatasetBytes > 0:
		who, memory = who+" (without the built-in digits, which it keeps until it is restarted)", memory-w.jobSlot.residentBuiltinDatasetBytes
	}
	if err := models.Fits(who, need.Worker, memory); err != nil {
		return models.Budget{}, err
	}
	if builtin {
		w.jobSlot.residentBuiltinDatasetBytes = max(w.jobSlot.residentBuiltinDatasetBytes, need.Data)
	}
	return models.BudgetOf(net, r, threads.Usable(w.cfg.Threads), memory), nil
}

// shouldStartOptimizerEarly reports whether the optimizer should start an update while
// the gradient is still arriving. An early update copies the state in every
// step, so it needs memory for a second state. It is faster only on a real
// network: on loopback the cores themselves move the chunks, and the copy would
// slow them down.
func (w *Worker) shouldStartOptimizerEarly(lj *loadedJob) bool {
	address, err := netip.ParseAddrPort(w.peerMesh.ListenAddress())
	return err == nil && !address.Addr().IsLoopback() && lj.memoryBudget.Copy
}

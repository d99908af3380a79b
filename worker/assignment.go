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
	"convoy/cluster/bus"
	"convoy/cluster/compute"
	"convoy/cluster/state"
	"convoy/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/worker/internal/stream"
)

// assignment is what a worker has of its job: the data, the bound network, and the
// subscription to the gradients.
type assignment struct {
	job        *state.Job
	net        *nn.Net
	computer   *compute.Computer
	budget     models.Budget
	differed   int         // see Compute; poolLock guards it
	extraction *extraction // of the stage that had one last
	downloads  []*download // of that stage
	gradients  subscription
	fetchedAt  time.Time // when the last fetch of the state ended; the loop owns it
	drop       func()    // ends the reuse of buffers

	ctx    context.Context // of the job
	cancel context.CancelFunc
	data   jobData
	meter  *stream.Meter

	poolLock *poolLock // the worker's, for the pool and the computer
	free     func()    // waits for the data's loads, frees the work space of the pool, and ends the job's turn
}

// assign binds a job's network and data to a pool.
func (w *Worker) assign(ctx context.Context, j *state.Job, net *nn.Net, d jobData, pool *kernels.Pool) (*assignment, error) {
	c, err := compute.New(ctx, j, net, d.set, d.lazy, pool)
	if err != nil {
		return nil, err
	}
	c.Record(w.cfg.Scores)
	if d.stream != nil {
		c.LoadWith(d.stream)
	}
	return &assignment{job: j, net: net, computer: c, data: d, poolLock: &w.poolLock}, nil
}

// close returns once the job computes and loads nothing more.
func (a *assignment) close() {
	a.cancel()
	a.gradients.end()
	a.poolLock.acquire()
	defer a.poolLock.release()
	a.stopDownloads()
	a.computer.Close()
	a.drop()
	a.free()
}

// join prepares a job. It subscribes to the gradients before it fetches the state, so that
// none is missed between the two. If the NATS servers do not know of the subscription in
// time, the machine fetches what it missed. It returns nil if ctx ends first.
func (w *Worker) join(ctx context.Context, id string, meter *stream.Meter) Event {
	a, err := w.prepare(ctx, id, meter)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil
	case err != nil:
		return Joined{ID: id, Err: err}
	}
	b := a.budget
	return prepared{Joined{ID: id, Job: a.job, Widest: b.Widest, UpdateAhead: w.updatesAhead(a), Shares: a.computer.Shares(), Limits: Limits{b.Ahead, b.Early, !b.Copy}}, a}
}

func (w *Worker) recipe(ctx context.Context, id string) (job.Recipe, error) {
	status, err := client.Ask(ctx, w.cfg.Replicas, 5*time.Second, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.JobStatus, error) {
		return api.NewJobsClient(conn).Status(ctx, &api.JobRequest{Job: id}, grpc.WaitForReady(true))
	})
	if err != nil {
		return job.Recipe{}, fmt.Errorf("ask for the job: %w", err)
	}
	return job.ParseRecipe([]byte(status.Recipe))
}

func (w *Worker) prepare(ctx context.Context, id string, meter *stream.Meter) (*assignment, error) {
	recipe, err := w.recipe(ctx, id)
	if err != nil {
		return nil, err
	}
	net, err := models.ForRecipe(recipe)
	if err != nil {
		return nil, err
	}
	if err := w.turn.await(ctx); err != nil {
		return nil, err
	}
	life, end := context.WithCancel(w.ctx)
	free, done := w.turn.end, false
	defer func() { // also after a panic
		if !done {
			end()
			free()
		}
	}()
	budget, err := w.budget(net, recipe)
	if err != nil {
		return nil, err
	}
	host.MakeRoom(budget.Bytes - models.ProcessBytes)
	d, err := w.openData(ctx, life, recipe, budget.Data, meter)
	if err != nil {
		return nil, fmt.Errorf("data set %s: %w", recipe.Data.Name, err)
	}
	pool, leave := w.poolOf(id, budget.Threads)
	free = func() { d.wait(); leave(); w.turn.end() }
	a, err := w.assign(ctx, state.NewJob(id, recipe), net, d, pool)
	if err != nil {
		return nil, err
	}
	if err := w.fetchTeacher(ctx, life, a, meter); err != nil {
		return nil, err
	}
	a.ctx, a.cancel, a.budget, a.free, a.meter = life, end, budget, free, meter
	if budget.Evaluated > 0 {
		a.computer.LimitEvaluation(budget.Evaluated)
	}
	a.computer.AbandonWhen(life.Done()) // the next job waits for the cores
	a.gradients.subscribe = func() (func(), error) {
		return w.cfg.Transport.Subscribe(bus.GradientSubject(w.cfg.Cluster, id), w.receive)
	}
	if err := a.gradients.settle(); err != nil {
		return nil, err
	}
	a.computer.UseFeatureCache(w.cfg.Features, budget.Features)
	a.drop, done = floats.Keep(), true
	return a, nil
}

// poolOf returns a pool of n threads for a job, and a function that frees its work space.
func (w *Worker) poolOf(id string, n int) (pool *kernels.Pool, leave func()) {
	if n == w.pool.Threads() {
		return w.pool, w.pool.Reset
	}
	w.cfg.Log.Warn("memory is short, so fewer threads compute", zap.String("job", id), zap.Int("count", n))
	pool = kernels.NewPool(n)
	return pool, pool.Close
}

// budget divides this worker's memory for a job, or says why it cannot work on the job. The
// caller has the turn.
func (w *Worker) budget(net *nn.Net, r job.Recipe) (models.Budget, error) {
	need, err := models.NeedOf(r)
	if err != nil {
		return models.Budget{}, err
	}
	who, memory, builtin := "worker "+w.cfg.ID, w.cfg.Memory, core.Builtin(r.Data.Name)
	switch {
	case w.cfg.Beside > 0:
		memory = need.Share(memory, w.cfg.Beside)
	case !builtin && w.turn.kept > 0:
		who, memory = who+" (without the built-in digits, which it keeps until it is restarted)", memory-w.turn.kept
	}
	if err := models.Fits(who, need.Worker, memory); err != nil {
		return models.Budget{}, err
	}
	if builtin {
		w.turn.kept = max(w.turn.kept, need.Data)
	}
	return models.BudgetOf(net, r, threads.Usable(w.cfg.Threads), memory), nil
}

// updatesAhead reports whether updates should begin while gradients arrive. That copies the
// state in every step, so it needs the memory, and a network to wait for: on loopback the
// cores move the chunks, and the copy would only slow them down.
func (w *Worker) updatesAhead(a *assignment) bool {
	at, err := netip.ParseAddrPort(w.mesh.Address())
	return err == nil && !at.Addr().IsLoopback() && a.budget.Copy
}

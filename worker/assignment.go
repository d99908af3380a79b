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
	"convoy/data"
	"convoy/internal/bus"
	"convoy/internal/compute"
	"convoy/internal/floats"
	"convoy/internal/state"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// assignment is what a worker has of its job: the data, the bound network, and the
// subscription to the gradients.
type assignment struct {
	job         *state.Job
	net         *nn.Net
	computer    *compute.Computer
	budget      models.Budget
	unsubscribe func()
	drop        func() // ends the reuse of buffers

	ctx    context.Context // of the job
	cancel context.CancelFunc
	lazy   *data.Lazy // nil if the whole data set is in memory

	poolLock *poolLock // the worker's, for the pool and the computer
}

// assign binds a job's network and data to the worker's pool.
func (w *Worker) assign(j *state.Job, net *nn.Net, set *data.Set, lazy *data.Lazy) (*assignment, error) {
	c, err := compute.New(j, net, set, lazy, w.pool)
	if err != nil {
		return nil, err
	}
	return &assignment{job: j, net: net, computer: c, lazy: lazy, poolLock: &w.poolLock}, nil
}

func (a *assignment) close() {
	a.cancel()
	a.unsubscribe()
	a.drop()
	if a.lazy != nil {
		a.lazy.Wait()
	}
}

// join prepares a job. It subscribes to the gradients before it fetches the state, so that
// none is missed between the two. If the NATS servers do not know of the subscription in
// time, the machine fetches what it missed.
func (w *Worker) join(ctx context.Context, id string) Event {
	a, err := w.prepare(ctx, id)
	if err != nil {
		return Joined{ID: id, Err: err}
	}
	return prepared{Joined{ID: id, Job: a.job, Widest: a.budget.Widest, UpdateAhead: w.updatesAhead(a)}, a}
}

func (w *Worker) prepare(ctx context.Context, id string) (a *assignment, err error) {
	status, err := client.Ask(ctx, w.cfg.Replicas, 5*time.Second, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.JobStatus, error) {
		return api.NewJobsClient(conn).Status(ctx, &api.JobRequest{Job: id}, grpc.WaitForReady(true))
	})
	if err != nil {
		return nil, fmt.Errorf("ask for the job: %w", err)
	}
	recipe, err := job.ParseRecipe([]byte(status.Recipe))
	if err != nil {
		return nil, err
	}
	net, err := models.ForRecipe(recipe)
	if err != nil {
		return nil, err
	}
	budget, err := w.budget(net, recipe)
	if err != nil {
		return nil, err
	}
	life, end := context.WithCancel(w.ctx)
	defer func() {
		if err != nil {
			end()
		}
	}()
	open := w.cfg.Data
	if open == nil {
		open = w.sets(budget.Data).Open
	}
	set, lazy, err := open(ctx, life, recipe)
	if err != nil {
		return nil, fmt.Errorf("data set %s: %w", recipe.Data.Name, err)
	}
	a, err = w.assign(state.NewJob(id, recipe), net, set, lazy)
	if err != nil {
		return nil, err
	}
	a.ctx, a.cancel, a.budget = life, end, budget
	if budget.Evaluated > 0 {
		a.computer.LimitEvaluation(budget.Evaluated)
	}
	a.computer.AbandonWhen(life.Done()) // the next job waits for the cores
	if a.unsubscribe, err = w.cfg.Carrier.Subscribe(bus.Gradients(w.cfg.Cluster, id), w.receive); err != nil {
		return nil, fmt.Errorf("subscribe to the gradients: %w", err)
	}
	a.drop = floats.Keep()
	return a, nil
}

// budget divides this worker's memory for a job, or says why it cannot work on the job.
func (w *Worker) budget(net *nn.Net, r job.Recipe) (models.Budget, error) {
	need, err := models.NeedOf(r)
	if err != nil {
		return models.Budget{}, err
	}
	memory := w.cfg.Memory
	if w.cfg.Beside > 0 {
		memory = need.Share(memory, w.cfg.Beside)
	}
	return models.BudgetOf(net, r, w.cfg.Threads, memory), models.Fits("worker "+w.cfg.ID, need.Worker, memory)
}

// updatesAhead reports whether updates should begin while gradients arrive. That copies the
// state in every step, so it needs the memory, and a network to wait for: on loopback the
// cores move the chunks, and the copy would only slow them down.
func (w *Worker) updatesAhead(a *assignment) bool {
	at, err := netip.ParseAddrPort(w.mesh.Address())
	return err == nil && !at.Addr().IsLoopback() && a.budget.Copy
}

// sets opens data sets within the limits of this worker, and holds at most so many bytes.
func (w *Worker) sets(bytes int64) client.Sets {
	return client.Sets{
		Replicas: w.cfg.Replicas, Cache: w.cfg.Cache, CacheBytes: w.cfg.CacheBytes, Memory: min(bytes, w.cfg.DataMemory),
		Trouble: func(err error) {
			w.cfg.Log.Warn("no coordinator gives a shard, trying again: are they reachable?", zap.Error(err))
		},
		Cached: w.cached,
	}
}

// fetchState gets the job's state from one replica.
func (a *assignment) fetchState(ctx context.Context, from api.ReplicasClient) (*state.Copy, error) {
	return state.FetchState(ctx, from, a.job.ID, models.Zeros(a.net, a.job.Rule))
}

func (w *Worker) fetchGradient(ctx context.Context, f FetchGradient) Event {
	g, err := client.Ask(ctx, w.cfg.Replicas, 0, func(ctx context.Context, conn grpc.ClientConnInterface) (*state.Gradient, error) {
		return state.FetchGradient(ctx, api.NewReplicasClient(conn), f.Job, f.Step)
	})
	return FetchedGradient{Job: f.Job, Gradient: g, Err: err}
}

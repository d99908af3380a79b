package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"convoy/api"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
)

// A strike disturbs a cluster. It returns the instant from which the time without progress counts,
// and what repairs the cluster.
type strike func(context.Context, *local.Cluster) (from time.Time, repair func() error, err error)

type action func(*local.Cluster, string) error

// The titles of the faults that README quotes.
const workerKilled, leaderKilled = "a worker is killed", "the leader is killed"

var faults = []struct {
	title  string
	strike strike
}{
	{workerKilled, onOne(aWorker, (*local.Cluster).Kill, (*local.Cluster).Restart)},
	{"a worker is stopped (SIGSTOP)", onOne(aWorker, (*local.Cluster).Stop, (*local.Cluster).Cont)},
	{"a follower is killed", onOne(aFollower, (*local.Cluster).Kill, (*local.Cluster).Restart)},
	{leaderKilled, onOne(theLeader, (*local.Cluster).Kill, (*local.Cluster).Restart)},
	{"the leader leaves (SIGTERM)", onOne(theLeader, (*local.Cluster).Term, (*local.Cluster).Restart)},
	{"NATS restarts; from its return", outage(func(*local.Cluster) []string { return []string{"nats"} })},
	{"all coordinators restart; from their return to the step that was lost", outage((*local.Cluster).Replicas)},
}

// aWorker returns a worker that has micro-batches to compute. A fault of an idle worker would delay nothing, and
// the leader leaves a worker idle if it has crashed repeatedly.
func aWorker(ctx context.Context, c *local.Cluster) (string, error) {
	status, err := c.Client().Cluster(ctx)
	if err != nil {
		return "", err
	}
	for _, w := range status.GetWorkers() {
		if len(w.GetRanges()) > 0 {
			return w.GetId(), nil
		}
	}
	return "", errors.New("no worker computes the job")
}

func theLeader(ctx context.Context, c *local.Cluster) (string, error) { return c.Leader(ctx) }

func aFollower(ctx context.Context, c *local.Cluster) (string, error) {
	leader, err := c.Leader(ctx)
	all := c.Replicas()
	return all[(slices.Index(all, leader)+1)%len(all)], err
}

// onOne strikes one process, and repairs it afterwards.
func onOne(choose func(context.Context, *local.Cluster) (string, error), do, undo action) strike {
	return func(ctx context.Context, c *local.Cluster) (time.Time, func() error, error) {
		name, err := choose(ctx, c)
		if err != nil {
			return time.Time{}, nil, err
		}
		return time.Now(), func() error { return undo(c, name) }, do(c, name)
	}
}

// outage kills processes, and restarts them once all others have noticed.
func outage(choose func(*local.Cluster) []string) strike {
	return func(_ context.Context, c *local.Cluster) (_ time.Time, _ func() error, err error) {
		for _, name := range choose(c) {
			err = errors.Join(err, c.Kill(name))
		}
		time.Sleep(300 * time.Millisecond)
		for _, name := range choose(c) {
			err = errors.Join(err, c.Restart(name))
		}
		return time.Now(), func() error { return nil }, err
	}
}

func recoveryPart() part {
	return part{
		name: "recovery", page: clustersPage, subjects: []string{"lenet-relu"}, measure: recovery,
		columns: append(labels("fault"), figure("time without progress, ms", "ms")),
	}
}

// recovery strikes a running cluster repeatedly, and measures how long no coordinator advances.
func recovery(ctx context.Context, m *machine, model string) (rows []row, err error) {
	begin, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c, err := local.Start(begin, local.Options{Replicas: 3, Workers: 2, Threads: 1, Insecure: true, Coordinator: coordinator, Worker: worker})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	j, err := lab.DigitsJob{Model: model, Batch: batches[model], MicroBatches: 8, Workers: 2}.Submit(begin, c.Client())
	if err != nil {
		return nil, err
	}
	w := watch(ctx, j)
	defer w.stop()
	for _, f := range faults {
		r := newRow(f.title)
		if err := m.inTurn(func() error { return w.strike(ctx, c, f.strike, r) }); err != nil {
			return nil, fmt.Errorf("%s: %w", f.title, err)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// A watcher asks all replicas every few milliseconds which state they hold.
type watcher struct {
	end context.CancelFunc
	all sync.WaitGroup

	mu   sync.Mutex
	step uint64    // the newest state of any coordinator
	at   time.Time // since when
}

const lookEvery = 3 * time.Millisecond

func watch(ctx context.Context, j *lab.Job) *watcher {
	w := &watcher{at: time.Now()}
	ctx, w.end = context.WithCancel(ctx)
	for _, conn := range j.Client.Connections() {
		replica := api.NewReplicasClient(conn)
		w.all.Go(func() {
			for tick := time.NewTicker(lookEvery); ctx.Err() == nil; <-tick.C {
				ask, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
				if h, err := replica.Held(ask, &api.HeldRequest{Job: j.ID}); err == nil && h.GetReady() {
					w.see(h.GetStep())
				}
				cancel()
			}
		})
	}
	return w
}

func (w *watcher) see(step uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if step > w.step {
		w.step, w.at = step, time.Now()
	}
}

func (w *watcher) newest() (uint64, time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.step, w.at
}

func (w *watcher) stop() {
	w.end()
	w.all.Wait()
}

// settled waits until a second's progress had no gap of more than 0.2 s.
func (w *watcher) settled(ctx context.Context) error {
	const need, gap, patience = time.Second, 200 * time.Millisecond, time.Minute
	deadline, quiet := time.Now().Add(patience), time.Now()
	for time.Since(quiet) < need {
		if _, at := w.newest(); time.Since(at) > gap {
			quiet = time.Now()
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return errors.Join(fmt.Errorf("the job makes no steady progress within %v", patience), ctx.Err())
		}
		time.Sleep(lookEvery)
	}
	return nil
}

// strike disturbs a job that runs steadily. It adds to r the longest time without a new step in the
// next two seconds, or until the next step if that takes longer.
func (w *watcher) strike(ctx context.Context, c *local.Cluster, disturb strike, r row) error {
	const look, patience = 2 * time.Second, time.Minute
	if err := w.settled(ctx); err != nil {
		return err
	}
	step, _ := w.newest()
	from, repair, err := disturb(ctx, c)
	if err != nil {
		return err
	}
	last := from
	var longest time.Duration
	for {
		now, at := w.newest()
		if now > step && at.After(last) {
			longest = max(longest, at.Sub(last))
			step, last = now, at
		}
		waited := time.Since(from)
		if waited > look && last.After(from) {
			break
		}
		if waited > patience || ctx.Err() != nil {
			return errors.Join(fmt.Errorf("no step within %v", patience), ctx.Err())
		}
		time.Sleep(time.Millisecond)
	}
	r.add("ms", 1000*longest.Seconds())
	return repair()
}

package worker

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
)

const (
	// askEvery is the time between two questions until a coordinator has said which cluster it
	// is of.
	askEvery = 200 * time.Millisecond
	// askLimit is how long a coordinator may take to answer.
	askLimit = time.Second
	// repeatEvery is the time after which the log repeats a problem that lasts.
	repeatEvery = 10 * time.Minute
)

// locating is the state of the worker's questions to coordinators.
type locating struct {
	asking     bool // a question is under way
	silent     bool // the last one was not answered
	moved      bool // another coordinator than the first one has led
	at         time.Time
	reported   string // the problem that was last logged
	reportedAt time.Time
}

// locate asks the coordinators who leads. It tells each of them what keeps this worker
// from taking part, because a user may ask any.
func (w *Worker) locate(job string) {
	if w.locating.asking {
		return
	}
	w.locating.asking, w.locating.at = true, time.Now()
	request := &api.HeldRequest{Job: job, Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Problem: w.gate.Problem(w.clock())}
	w.task(func(ctx context.Context) {
		answer, err := w.askAll(ctx, request)
		w.call(func() { w.answered(answer, err) })
	})
}

func (w *Worker) askAll(ctx context.Context, request *api.HeldRequest) (*api.HeldResponse, error) {
	ask := func(ctx context.Context, conn grpc.ClientConnInterface) (*api.HeldResponse, error) {
		return api.NewReplicasClient(conn).Held(ctx, request)
	}
	if request.Problem != "" {
		ctx, cancel := context.WithTimeout(ctx, askLimit)
		defer cancel()
		var told sync.WaitGroup
		for _, conn := range w.cfg.Replicas() {
			told.Go(func() { _, _ = ask(ctx, conn) }) // one that is down is told once it is back
		}
		told.Wait()
	}
	return client.Ask(ctx, w.cfg.Replicas, askLimit, ask)
}

func (w *Worker) answered(answer *api.HeldResponse, err error) {
	w.locating.asking = false
	if err != nil {
		w.gate.Unanswered()
		if w.ctx.Err() == nil {
			w.unanswered(err)
		}
		return
	}
	w.locating.silent = false
	w.gate.Located(w.clock(), answer)
	w.report(cmp.Or(w.gate.Problem(w.clock()), w.gate.problem))
	w.step(Located{answer})
	w.followLeader(answer)
}

// followLeader moves the connection to NATS to the leader's machine, so that no gradient crosses a
// follower's link. That loses messages, so the worker does it only while it holds no state.
func (w *Worker) followLeader(answer *api.HeldResponse) {
	carrier, movable := w.cfg.Transport.(interface{ Prefer(address string) })
	if !movable || w.machine.keeper != nil || answer.LeaderAddress == "" {
		return
	}
	if w.locating.moved = w.locating.moved || answer.Replica != answer.Leader; w.locating.moved {
		carrier.Prefer(answer.LeaderAddress)
	}
}

// unanswered logs that no coordinator answers. The cause may differ with each question, as the
// port of a failed lookup does, so a new cause does not get a new line.
func (w *Worker) unanswered(cause error) {
	if q := &w.locating; !q.silent || time.Since(q.reportedAt) >= repeatEvery {
		q.silent = true
		w.report("no coordinator answers, trying again (" + cause.Error() + "): start one, or name others with --join or --addr")
	}
}

// report logs what keeps the worker from taking part: when it changes, and now and then
// while it lasts.
func (w *Worker) report(problem string) {
	q := &w.locating
	switch {
	case problem == q.reported && (problem == "" || time.Since(q.reportedAt) < repeatEvery):
		return
	case problem == "":
		w.cfg.Log.Info("this worker takes part", zap.String("cluster", w.cfg.Cluster))
	default:
		w.cfg.Log.Warn("this worker cannot take part", zap.String("error", problem))
	}
	q.reported, q.reportedAt = problem, time.Now()
}

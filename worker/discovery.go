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
	// clusterIDPollInterval is the time between status queries while the worker
	// does not know its cluster's unique ID. It is short, because the worker
	// sends no bus messages until it knows that ID.
	clusterIDPollInterval = 200 * time.Millisecond
	// statusQueryTimeout is how long a coordinator may take to respond to a status query. A hung coordinator
	// delays the query to the next coordinator by that long.
	statusQueryTimeout = time.Second
	// problemLogInterval is how often a persistent problem is logged again. It keeps the problem visible
	// without flooding the log.
	problemLogInterval = 10 * time.Minute
)

// statusQueryState tracks the gRPC queries in which the worker asks the coordinators for the current leader
// and the cluster's identity. The event loop owns it.
type statusQueryState struct {
	// queryInFlight is true while a status query to the coordinators is
	// running. At most one query runs at a time.
	queryInFlight bool
	// lastQueryFailed is true if no coordinator responded to the last status
	// query.
	lastQueryFailed bool
	// sawFollowerResponse is true once a coordinator other than the leader has
	// answered a status query. Only then does the worker move its NATS
	// connection to the leader's host.
	sawFollowerResponse bool
	lastQueryAt         time.Time
	// loggedProblem is the last logged reason why the worker cannot take part
	// in the cluster, or "".
	loggedProblem   string
	problemLoggedAt time.Time
}

// startStatusQuery asks the coordinators for the current leader, in the background. If the worker cannot
// take part, it tells every coordinator why, because a user may ask any of them for the cluster's status.
func (w *Worker) startStatusQuery(jobID string) {
	if w.statusQuery.queryInFlight {
		return
	}
	w.statusQuery.queryInFlight, w.statusQuery.lastQueryAt = true, time.Now()
	request := &api.HeldRequest{Job: jobID, Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Problem: w.gate.BlockedReason(w.uptime())}
	w.startTask(func(ctx context.Context) {
		response, err := w.queryCoordinatorStatus(ctx, request)
		w.runInEventLoop(func() { w.handleStatusResponse(response, err) })
	})
}

// queryCoordinatorStatus returns the first successful response to a status request. If the request reports a
// problem, queryCoordinatorStatus first sends it to all coordinators.
func (w *Worker) queryCoordinatorStatus(ctx context.Context, request *api.HeldRequest) (*api.HeldResponse, error) {
	ask := func(ctx context.Context, conn grpc.ClientConnInterface) (*api.HeldResponse, error) {
		return api.NewReplicasClient(conn).Held(ctx, request)
	}
	if request.Problem != "" {
		ctx, cancel := context.WithTimeout(ctx, statusQueryTimeout)
		defer cancel()
		var calls sync.WaitGroup
		for _, conn := range w.cfg.CoordinatorConns() {
			// Errors are ignored. A coordinator that is down learns of the worker's
			// problem from a later query.
			calls.Go(func() { _, _ = ask(ctx, conn) })
		}
		calls.Wait()
	}
	return client.Ask(ctx, w.cfg.CoordinatorConns, statusQueryTimeout, ask)
}

func (w *Worker) handleStatusResponse(response *api.HeldResponse, err error) {
	w.statusQuery.queryInFlight = false
	if err != nil {
		w.gate.HandleStatusQueryFailure()
		if w.ctx.Err() == nil {
			w.logCoordinatorsUnreachable(err)
		}
		return
	}
	w.statusQuery.lastQueryFailed = false
	w.gate.HandleStatusResponse(w.uptime(), response)
	w.logClusterJoinProblem(cmp.Or(w.gate.BlockedReason(w.uptime()), w.gate.problemFromCoordinator))
	w.handleEvent(ReplicaStatusReceived{response})
	w.preferLeaderNATS(response)
}

// preferLeaderNATS moves the worker's NATS connection to the server on the leader's host, so that no gradient
// crosses a follower's link. Moving loses messages, so the worker moves only while it has no training state.
func (w *Worker) preferLeaderNATS(response *api.HeldResponse) {
	transport, movable := w.cfg.Transport.(interface{ Prefer(address string) })
	if !movable || w.machine.trainState != nil || response.LeaderAddress == "" {
		return
	}
	w.statusQuery.sawFollowerResponse = w.statusQuery.sawFollowerResponse || response.Replica != response.Leader
	if w.statusQuery.sawFollowerResponse {
		transport.Prefer(response.LeaderAddress)
	}
}

// logCoordinatorsUnreachable logs that no coordinator responds. The error text may differ for each query, for
// example in the port of a failed DNS lookup, so a changed error does not cause a new log line.
func (w *Worker) logCoordinatorsUnreachable(cause error) {
	if q := &w.statusQuery; !q.lastQueryFailed || time.Since(q.problemLoggedAt) >= problemLogInterval {
		q.lastQueryFailed = true
		w.logClusterJoinProblem("no coordinator answers, trying again (" + cause.Error() + "): start one, or name others with --join or --addr")
	}
}

// logClusterJoinProblem logs why the worker cannot take part in the cluster. It logs whenever the problem
// changes or ends, and every problemLogInterval while the problem persists.
func (w *Worker) logClusterJoinProblem(problem string) {
	q := &w.statusQuery
	switch {
	case problem == q.loggedProblem && (problem == "" || time.Since(q.problemLoggedAt) < problemLogInterval):
		return
	case problem == "":
		w.cfg.Log.Info("this worker takes part", zap.String("cluster", w.cfg.ClusterName))
	default:
		w.cfg.Log.Warn("this worker cannot take part", zap.String("error", problem))
	}
	q.loggedProblem, q.problemLoggedAt = problem, time.Now()
}

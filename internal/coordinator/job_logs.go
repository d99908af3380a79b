package coordinator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/ps/raftnode"
)

const (
	// jobLogPollInterval is the time between two reads of a job's event logs for a client that follows
	// them. Each read fetches the complete log from every coordinator.
	jobLogPollInterval = 300 * time.Millisecond
	// jobLogFetchTimeout limits the wait for one coordinator's event log, so that a coordinator that hangs
	// does not hold back the lines of the others for long.
	jobLogFetchTimeout = 2 * time.Second
)

// Logs streams a job's event log, merged from all coordinators that respond. With Follow, it polls for
// new lines until the job has ended. Lines are sorted by time only within each poll.
func (s *jobService) Logs(req *api.LogsRequest, ss grpc.ServerStreamingServer[api.LogLine]) error {
	sentLinesByReplica := map[string]int{} // how many log lines of each replica have been sent
	for {
		j, err := s.jobStatus(req.GetJob())
		if err != nil {
			return err
		}
		for _, line := range s.fetchNewLogLines(ss.Context(), req.GetJob(), sentLinesByReplica) {
			if err := ss.Send(line); err != nil {
				return err
			}
		}
		if !req.GetFollow() || j.GetPhase().Ended() {
			return nil
		}
		if err := s.sleep(ss.Context(), jobLogPollInterval); err != nil {
			return err
		}
		if !s.replica.IsLeader() {
			return errLeaderMoved
		}
	}
}

// fetchNewLogLines returns a job's new event log lines from all coordinators that respond, sorted by
// time. sentLinesByReplica counts the lines that each coordinator has delivered so far, and is updated.
func (s *jobService) fetchNewLogLines(ctx context.Context, jobID string, sentLinesByReplica map[string]int) []*api.LogLine {
	ctx, cancel := context.WithTimeout(ctx, jobLogFetchTimeout)
	defer cancel()
	all := s.members()
	found := make([][]*api.LogLine, len(all))
	var calls sync.WaitGroup
	for i, m := range all {
		calls.Go(func() { found[i] = s.fetchJobLogFromMember(ctx, m, jobID) })
	}
	calls.Wait()
	var lines []*api.LogLine
	for i, m := range all {
		if n := sentLinesByReplica[m.ID]; n < len(found[i]) {
			lines = append(lines, found[i][n:]...)
			sentLinesByReplica[m.ID] = len(found[i])
		}
	}
	return sortAndDedupLogLines(lines)
}

// sortAndDedupLogLines sorts log lines by time, and drops duplicates. Duplicates occur because all
// coordinators that were restored from one backup have the same old lines.
func sortAndDedupLogLines(lines []*api.LogLine) []*api.LogLine {
	seen := map[[3]any]bool{}
	lines = slices.DeleteFunc(lines, func(l *api.LogLine) (copied bool) {
		key := [3]any{l.UnixNanos, l.Replica, l.Text}
		copied, seen[key] = seen[key], true
		return copied
	})
	slices.SortStableFunc(lines, func(a, b *api.LogLine) int {
		return cmp.Or(cmp.Compare(a.UnixNanos, b.UnixNanos), strings.Compare(a.Replica, b.Replica))
	})
	return lines
}

// fetchJobLogFromMember returns the lines that one coordinator has written to a job's event log. It ignores
// errors, because the merged log is useful even without the lines of a coordinator that is down.
func (s *serviceBase) fetchJobLogFromMember(ctx context.Context, m raftnode.Member, jobID string) []*api.LogLine {
	req, c := &api.JobRequest{Job: jobID}, &logLineCollector{ctx: ctx}
	if m.ID == s.cfg.ID {
		_ = s.replica.FetchLog(req, c)
	} else if conn, err := s.peerConns.getConn(m.Address); err == nil {
		if stream, err := api.NewReplicasClient(conn).FetchLog(ctx, req); err == nil {
			_ = rpc.ForEachMessage(stream, c.Send)
		}
	}
	return c.lines
}

// logLineCollector is an in-memory server stream for the FetchLog RPC. It collects the log lines in a
// slice.
type logLineCollector struct {
	grpc.ServerStream
	ctx   context.Context
	lines []*api.LogLine
}

func (c *logLineCollector) Context() context.Context { return c.ctx }

func (c *logLineCollector) Send(line *api.LogLine) error {
	c.lines = append(c.lines, line)
	return nil
}

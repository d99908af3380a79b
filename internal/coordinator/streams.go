package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/ps/raftnode"
)

const (
	// minWatchUpdateInterval is the shortest time between two updates of a Watch stream. A job changes with
	// every step, so without it a fast job would flood its watchers.
	minWatchUpdateInterval = 100 * time.Millisecond
	// jobLogPollInterval is the time between two reads of a job's event logs for a client that follows
	// them. Each read fetches the complete log from every coordinator.
	jobLogPollInterval = 300 * time.Millisecond
	// jobLogFetchTimeout limits the wait for one coordinator's event log, so that a coordinator that hangs
	// does not hold back the lines of the others for long.
	jobLogFetchTimeout = 2 * time.Second
)

// Watch streams a job's status after every change, until the job has ended. If the leadership moves,
// the stream resumes at the next leader.
func (s *jobService) Watch(req *api.JobRequest, ss grpc.ServerStreamingServer[api.JobStatus]) error {
	return streamChanges(s.serviceBase, ss, func() (*api.JobStatus, bool, error) {
		j, err := s.jobStatus(req.GetJob())
		return j, j.GetPhase().Ended(), err
	})
}

// streamChanges calls read after each change of the replica, and sends the message if it differs from
// the last message sent. It returns when read reports that the job or sweep has ended.
func streamChanges[M proto.Message](s *serviceBase, ss grpc.ServerStream, read func() (m M, ended bool, err error)) error {
	var last proto.Message
	for {
		changed := s.replica.Changed()
		if last != nil && !s.replica.IsLeader() {
			return errLeaderMoved
		}
		m, ended, err := read()
		if err != nil {
			return err
		}
		if last == nil || !proto.Equal(m, last) {
			if err := ss.SendMsg(m); err != nil {
				return err
			}
			last = m
		}
		if ended {
			return nil
		}
		if err := s.sleep(ss.Context(), minWatchUpdateInterval); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ss.Context().Done():
			return status.FromContextError(ss.Context().Err()).Err()
		case <-s.stopping:
			return errLeaderMoved
		}
	}
}

// Rows streams the rows of a job's ledger, which has one record for each step.
func (s *jobService) Rows(req *api.RowsRequest, ss grpc.ServerStreamingServer[api.LedgerRow]) error {
	if _, err := s.jobStatus(req.GetJob()); err != nil {
		return err
	}
	for row, err := range s.replica.LedgerRows(req.GetJob(), req.GetFrom()) {
		if err != nil {
			return status.Errorf(codes.Internal, "coordinator %s: read the ledger of job %s: %v", s.cfg.ID, req.GetJob(), err)
		}
		if err := ss.Send(row); err != nil {
			return err
		}
	}
	return nil
}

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

// Model streams a job's newest or best checkpoint, from the local disk or from another coordinator. It
// verifies the file's SHA-256 against the Raft log's record while it sends the file.
func (s *jobService) Model(req *api.JobRequest, ss grpc.ServerStreamingServer[api.Piece]) error {
	j, err := s.jobStatus(req.GetJob())
	if err != nil {
		return err
	}
	find := s.replica.NewestCheckpoint
	if req.GetBest() {
		find = s.replica.BestCheckpoint
	}
	step, sum := j.Checkpoint(req.GetBest())
	path, record, here := find(j.GetJob())
	if here && (record.GetStep() >= step || hasHeader(ss.Context(), handleLocallyHeader)) {
		return s.sendCheckpointFile(path, record.GetSha256(), ss)
	}
	if sum == "" && !here {
		return status.Errorf(codes.FailedPrecondition, "%s", j.NoCheckpoint())
	}
	if hasHeader(ss.Context(), handleLocallyHeader) {
		return status.Errorf(codes.NotFound, "coordinator %s has no checkpoint of job %s", s.cfg.ID, j.GetJob())
	}
	for _, m := range s.otherMembers() {
		if sent, err := s.relayCheckpointFrom(m, req, sum, ss); sent {
			return err
		}
	}
	if here { // fall back to the older checkpoint on the local disk
		return s.sendCheckpointFile(path, record.GetSha256(), ss)
	}
	return status.Errorf(codes.FailedPrecondition, "no reachable coordinator has the checkpoint of job %s at step %d: start the others and ask again", j.GetJob(), step)
}

// relayCheckpointFrom streams a checkpoint from the coordinator m to the client, and checks that its
// SHA-256 is wantSHA256. If sent is true, the client has received part of the file, so the caller cannot try
// another source.
func (s *jobService) relayCheckpointFrom(m raftnode.Member, req *api.JobRequest, wantSHA256 string, ss grpc.ServerStreamingServer[api.Piece]) (sent bool, err error) {
	conn, err := s.peerConns.getConn(m.Address)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ss.Context(), handleLocallyHeader, "1"))
	defer cancel()
	stream, err := api.NewJobsClient(conn).Model(ctx, req)
	if err != nil {
		return false, err
	}
	sum := sha256.New()
	err = rpc.ForEachMessage(stream, func(piece *api.Piece) error {
		sent = true
		sum.Write(piece.GetData()) // writing to a hash never fails
		return ss.Send(piece)
	})
	if err == nil && hex.EncodeToString(sum.Sum(nil)) != wantSHA256 {
		err = status.Errorf(codes.DataLoss, "coordinator %s sent another checkpoint than the recorded one: ask again", m.ID)
	}
	return sent, err
}

// sendCheckpointFile streams a local checkpoint file, and returns a DataLoss error if its SHA-256 is
// not wantSHA256.
func (s *jobService) sendCheckpointFile(path string, wantSHA256 []byte, ss grpc.ServerStreamingServer[api.Piece]) error {
	sum := sha256.New()
	f, err := os.Open(path)
	if err == nil {
		err = cmp.Or(rpc.SendFile(ss, f, sum), f.Close())
	}
	switch {
	case errors.As(err, new(*fs.PathError)):
		return status.Errorf(codes.Internal, "coordinator %s: %v: ask again", s.cfg.ID, err)
	case err == nil && !bytes.Equal(sum.Sum(nil), wantSHA256):
		return status.Errorf(codes.DataLoss, "coordinator %s: checkpoint %s is not the file that was recorded: its disk damaged it; take the file from another coordinator", s.cfg.ID, path)
	}
	return err
}

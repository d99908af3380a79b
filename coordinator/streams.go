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
	"convoy/cluster/rpc"
	"convoy/ps/raftnode"
)

const (
	watchPause = 100 * time.Millisecond // between two statuses of a Watch
	logsPause  = 300 * time.Millisecond // between two reads of all logs
	logsLimit  = 2 * time.Second        // for one coordinator's log
)

// Watch sends a job's status after every change until the job has ended. If leadership
// moves, the forwarder continues at the next leader.
func (s *jobService) Watch(req *api.JobRequest, ss grpc.ServerStreamingServer[api.JobStatus]) error {
	return watch(s.node, ss, func() (*api.JobStatus, bool, error) {
		j, err := s.job(req.GetJob())
		return j, j.GetPhase().Ended(), err
	})
}

// watch sends what read returns whenever that has changed, until it has ended.
func watch[M proto.Message](s *node, ss grpc.ServerStream, read func() (m M, ended bool, err error)) error {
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
		if err := s.pause(ss.Context(), watchPause); err != nil {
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

// Rows sends the rows of a job's ledger.
func (s *jobService) Rows(req *api.RowsRequest, ss grpc.ServerStreamingServer[api.LedgerRow]) error {
	if _, err := s.job(req.GetJob()); err != nil {
		return err
	}
	for row, err := range s.replica.Rows(req.GetJob(), req.GetFrom()) {
		if err != nil {
			return status.Errorf(codes.Internal, "coordinator %s: read the ledger of job %s: %v", s.cfg.ID, req.GetJob(), err)
		}
		if err := ss.Send(row); err != nil {
			return err
		}
	}
	return nil
}

// Logs merges the events of a job from all coordinators that answer. With follow, it reads
// them again and again. Lines are in order only within each read.
func (s *jobService) Logs(req *api.LogsRequest, ss grpc.ServerStreamingServer[api.LogLine]) error {
	sent := map[string]int{} // lines by replica
	for {
		j, err := s.job(req.GetJob())
		if err != nil {
			return err
		}
		for _, line := range s.logLines(ss.Context(), req.GetJob(), sent) {
			if err := ss.Send(line); err != nil {
				return err
			}
		}
		if !req.GetFollow() || j.GetPhase().Ended() {
			return nil
		}
		if err := s.pause(ss.Context(), logsPause); err != nil {
			return err
		}
		if !s.replica.IsLeader() {
			return errLeaderMoved
		}
	}
}

// logLines returns the new lines of all coordinators that answer, in order of time. sent has
// the number of lines that each one has delivered before, and is updated.
func (s *jobService) logLines(ctx context.Context, job string, sent map[string]int) []*api.LogLine {
	ctx, cancel := context.WithTimeout(ctx, logsLimit)
	defer cancel()
	all := s.members()
	found := make([][]*api.LogLine, len(all))
	var calls sync.WaitGroup
	for i, m := range all {
		calls.Go(func() { found[i] = s.logOf(ctx, m, job) })
	}
	calls.Wait()
	var lines []*api.LogLine
	for i, m := range all {
		if n := sent[m.ID]; n < len(found[i]) {
			lines = append(lines, found[i][n:]...)
			sent[m.ID] = len(found[i])
		}
	}
	return merged(lines)
}

// merged sorts lines by time and drops copies: all restored coordinators have the same old lines.
func merged(lines []*api.LogLine) []*api.LogLine {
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

// logOf returns the lines that one coordinator wrote. It ignores errors, because a log is
// useful without the lines of a coordinator that is down.
func (s *node) logOf(ctx context.Context, m raftnode.Member, job string) []*api.LogLine {
	req, c := &api.JobRequest{Job: job}, &collector{ctx: ctx}
	if m.ID == s.cfg.ID {
		_ = s.replica.FetchLog(req, c)
	} else if conn, err := s.conns.to(m.Address); err == nil {
		if stream, err := api.NewReplicasClient(conn).FetchLog(ctx, req); err == nil {
			_ = rpc.Each(stream, c.Send)
		}
	}
	return c.lines
}

// collector is a stream of FetchLog that keeps the lines.
type collector struct {
	grpc.ServerStream
	ctx   context.Context
	lines []*api.LogLine
}

func (c *collector) Context() context.Context { return c.ctx }

func (c *collector) Send(line *api.LogLine) error {
	c.lines = append(c.lines, line)
	return nil
}

// Model sends the newest or best checkpoint, from this disk or from another coordinator. It
// compares the file with the recorded digest on the way.
func (s *jobService) Model(req *api.JobRequest, ss grpc.ServerStreamingServer[api.Piece]) error {
	j, err := s.job(req.GetJob())
	if err != nil {
		return err
	}
	find := s.replica.Checkpoint
	if req.GetBest() {
		find = s.replica.BestCheckpoint
	}
	step, sum := j.Checkpoint(req.GetBest())
	path, record, here := find(j.GetJob())
	if here && (record.GetStep() >= step || marked(ss.Context(), localKey)) {
		return s.sendFile(path, record.GetSha256(), ss)
	}
	if sum == "" && !here {
		return status.Errorf(codes.FailedPrecondition, "%s", j.NoCheckpoint())
	}
	if marked(ss.Context(), localKey) {
		return status.Errorf(codes.NotFound, "coordinator %s has no checkpoint of job %s", s.cfg.ID, j.GetJob())
	}
	for _, m := range s.others() {
		if sent, err := s.modelFrom(m, req, sum, ss); sent {
			return err
		}
	}
	if here { // an older one is better than none
		return s.sendFile(path, record.GetSha256(), ss)
	}
	return status.Errorf(codes.FailedPrecondition, "no reachable coordinator has the checkpoint of job %s at step %d: start the others and ask again", j.GetJob(), step)
}

// modelFrom sends another coordinator's file. If sent is true, the client has got a part of
// it, and no other file can follow.
func (s *jobService) modelFrom(m raftnode.Member, req *api.JobRequest, want string, ss grpc.ServerStreamingServer[api.Piece]) (sent bool, err error) {
	conn, err := s.conns.to(m.Address)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ss.Context(), localKey, "1"))
	defer cancel()
	stream, err := api.NewJobsClient(conn).Model(ctx, req)
	if err != nil {
		return false, err
	}
	sum := sha256.New()
	err = rpc.Each(stream, func(piece *api.Piece) error {
		sent = true
		sum.Write(piece.GetData()) // a hash never fails
		return ss.Send(piece)
	})
	if err == nil && hex.EncodeToString(sum.Sum(nil)) != want {
		err = status.Errorf(codes.DataLoss, "coordinator %s sent another checkpoint than the recorded one: ask again", m.ID)
	}
	return sent, err
}

// sendFile streams a checkpoint's file and checks its SHA-256.
func (s *jobService) sendFile(path string, want []byte, ss grpc.ServerStreamingServer[api.Piece]) error {
	sum := sha256.New()
	f, err := os.Open(path)
	if err == nil {
		err = cmp.Or(rpc.SendFile(ss, f, sum), f.Close())
	}
	switch {
	case errors.As(err, new(*fs.PathError)):
		return status.Errorf(codes.Internal, "coordinator %s: %v: ask again", s.cfg.ID, err)
	case err == nil && !bytes.Equal(sum.Sum(nil), want):
		return status.Errorf(codes.DataLoss, "coordinator %s: checkpoint %s is not the file that was recorded: its disk damaged it; take the file from another coordinator", s.cfg.ID, path)
	}
	return err
}

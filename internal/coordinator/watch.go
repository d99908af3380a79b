package coordinator

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// minWatchUpdateInterval is the shortest time between two updates of a Watch stream. A job changes with
// every step, so without it a fast job would flood its watchers.
const minWatchUpdateInterval = 100 * time.Millisecond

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

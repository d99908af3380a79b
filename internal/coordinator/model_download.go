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

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/ps/raftnode"
)

// Model streams a job's newest or best checkpoint, from the local disk or from another coordinator. It
// verifies the file's SHA-256 against the Raft log's record while it sends the file.
func (s *jobService) Model(req *api.JobRequest, ss grpc.ServerStreamingServer[api.Piece]) error {
	j, err := s.jobStatus(req.GetJob())
	if err != nil {
		return err
	}
	ss = &modelStream{ss, j}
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

// A modelStream adds the job's status to the first piece of a checkpoint. The client's own status may be outdated,
// because the call may have waited for memory while the job went on.
type modelStream struct {
	grpc.ServerStreamingServer[api.Piece]
	unsentStatus *api.JobStatus
}

func (m *modelStream) Send(piece *api.Piece) error {
	piece.Status, m.unsentStatus = m.unsentStatus, nil
	return m.ServerStreamingServer.Send(piece)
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

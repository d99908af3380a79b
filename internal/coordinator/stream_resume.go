package coordinator

import (
	"context"
	"errors"
	"io"
	"maps"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// streamResumeState records what a streaming call has sent to its client, so that the stream can resume at
// the next leader without duplicates. Only the call's goroutine uses it.
type streamResumeState struct {
	messagesSent            int
	fileTransferStarted     bool             // a file transfer cannot resume at another leader
	unsentLedgerRowsRequest *api.RowsRequest // its From advances, so a retry asks only for the unsent ledger rows

	// Each replica's log lines arrive in the order of their timestamps, so the last timestamp shows
	// which lines the client has. Several lines can share a timestamp. If the leader changes between
	// such lines, the later lines are lost.
	lastLogNanosByReplica        map[string]int64 // the timestamp of each replica's last log line sent
	resumeAfterLogNanosByReplica map[string]int64 // a copy of lastLogNanosByReplica from the last retry
}

// newStreamResumeState returns the progress tracker for a streaming call. If req asks for ledger rows, the
// tracker advances req.From as rows are sent.
func newStreamResumeState(req any) *streamResumeState {
	rows, _ := req.(*api.RowsRequest)
	return &streamResumeState{unsentLedgerRowsRequest: rows, lastLogNanosByReplica: map[string]int64{}}
}

// recordIfUnsent records a message that is about to be sent. It returns false if the client already has
// the message, which must then be dropped. Watch needs no tracking, because it resumes with the job's
// newest status.
func (p *streamResumeState) recordIfUnsent(m any) bool {
	switch m := m.(type) {
	case *api.Piece:
		p.fileTransferStarted = true
	case *api.LedgerRow:
		if m.Step < p.unsentLedgerRowsRequest.From {
			return false
		}
		p.unsentLedgerRowsRequest.From = m.Step + 1
	case *api.LogLine:
		if floor, ok := p.resumeAfterLogNanosByReplica[m.Replica]; ok && m.UnixNanos <= floor {
			return false
		}
		p.lastLogNanosByReplica[m.Replica] = m.UnixNanos
	}
	p.messagesSent++
	return true
}

// prepareResume prepares to retry the streaming call at another leader. It returns false if the call
// cannot resume, because part of a file has been sent.
func (p *streamResumeState) prepareResume() bool {
	p.resumeAfterLogNanosByReplica = maps.Clone(p.lastLogNanosByReplica)
	return !p.fileTransferStarted
}

// resumableStream wraps a gRPC server stream whose request has already been read. It replays that
// request to the handler, and drops the responses that the client got before a change of leader.
type resumableStream struct {
	grpc.ServerStream
	bufferedRequest proto.Message
	resumeState     *streamResumeState
}

func (s *resumableStream) RecvMsg(m any) error {
	if s.bufferedRequest == nil {
		return io.EOF
	}
	proto.Merge(m.(proto.Message), s.bufferedRequest)
	s.bufferedRequest = nil
	return nil
}

func (s *resumableStream) SendMsg(m any) error {
	if !s.resumeState.recordIfUnsent(m) {
		return nil
	}
	return s.ServerStream.SendMsg(m)
}

// relayStream makes a server-streaming call at another coordinator, and copies the responses to the
// stream to.
func relayStream(ctx context.Context, conn grpc.ClientConnInterface, method string, req proto.Message, to grpc.ServerStream) error {
	from, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	if err := from.SendMsg(req); err != nil && !errors.Is(err, io.EOF) {
		return err // io.EOF is not returned here, because RecvMsg reports the real error
	}
	if err := from.CloseSend(); err != nil {
		return err
	}
	for {
		_, m, err := newRequestAndResponse(method)
		if err != nil {
			return err
		}
		switch err := from.RecvMsg(m); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := to.SendMsg(m); err != nil {
			return err
		}
	}
}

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

// notes records what a call has sent to its client, so that the next leader can continue
// where the last one stopped.
type notes struct {
	sent   int              // messages
	inFile bool             // a file cannot continue in the middle
	rows   *api.RowsRequest // asks the next leader for the rows that are still missing

	// The lines of one replica come in the order in which it wrote them, so their times show
	// which ones the last leader has sent. Several lines can have the same time. If the leader
	// changes between them, the later ones are lost.
	last  map[string]int64 // Unix nanoseconds by replica
	floor map[string]int64 // last, as it was when the call moved
}

// notesFor returns the notes of a call. They change req if it asks for rows.
func notesFor(req any) *notes {
	rows, _ := req.(*api.RowsRequest)
	return &notes{rows: rows, last: map[string]int64{}}
}

// take notes a message before it is sent. It returns false if the client already has it. A
// Watch needs nothing, since it continues with the newest status.
func (n *notes) take(m any) bool {
	switch m := m.(type) {
	case *api.Piece:
		n.inFile = true
	case *api.LedgerRow:
		if m.Step < n.rows.From {
			return false
		}
		n.rows.From = m.Step + 1
	case *api.LogLine:
		if floor, ok := n.floor[m.Replica]; ok && m.UnixNanos <= floor {
			return false
		}
		n.last[m.Replica] = m.UnixNanos
	}
	n.sent++
	return true
}

// again reports whether the call can continue at another leader.
func (n *notes) again() bool {
	n.floor = maps.Clone(n.last)
	return !n.inFile
}

// begun is a server stream whose request has been read.
type begun struct {
	grpc.ServerStream
	req   proto.Message
	notes *notes
}

func (b *begun) RecvMsg(m any) error {
	if b.req == nil {
		return io.EOF
	}
	proto.Merge(m.(proto.Message), b.req)
	b.req = nil
	return nil
}

func (b *begun) SendMsg(m any) error {
	if !b.notes.take(m) {
		return nil
	}
	return b.ServerStream.SendMsg(m)
}

// relay makes a server-streaming call at another coordinator, and sends on its answers.
func relay(ctx context.Context, conn grpc.ClientConnInterface, method string, req proto.Message, to grpc.ServerStream) error {
	from, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	if err := from.SendMsg(req); err != nil && !errors.Is(err, io.EOF) {
		return err // after io.EOF RecvMsg tells the cause
	}
	if err := from.CloseSend(); err != nil {
		return err
	}
	for {
		_, m, err := messages(method)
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

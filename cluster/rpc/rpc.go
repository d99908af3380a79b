// Package rpc has the code that all users of the coordinators' gRPC API share: how they
// connect, and how they send and read streams.
package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"convoy/api"
	"convoy/keys"
)

// Connect returns a connection that dials at its first call. A nil dial means TCP.
func Connect(address string, ring *keys.Ring, dial func(context.Context, string) (net.Conn, error), options ...grpc.DialOption) (*grpc.ClientConn, error) {
	if dial == nil {
		dial = DialTCP
	}
	// With passthrough, every attempt to connect resolves the name. So a container that restarts
	// at another address is found immediately. gRPC's own resolver waits half a minute.
	return grpc.NewClient("passthrough:///"+address, append(options,
		grpc.WithTransportCredentials(ring.Credentials(nil)),
		grpc.WithContextDialer(dial),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: 2 * time.Second,
		}),
		// A stream can be silent for long, so only pings find a coordinator that hangs.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))...)
}

// DialTCP connects directly. gRPC's own dialer would use the environment's proxy.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Each passes a stream's messages to take, until it ends or either returns an error.
func Each[T any](stream grpc.ServerStreamingClient[T], take func(*T) error) error {
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = take(m)
		}
		if err != nil {
			return err
		}
	}
}

// PieceBytes is the size of a file's pieces.
const PieceBytes = 1 << 20

// Pieces sends what is written to it.
type Pieces struct {
	To        grpc.ServerStreamingServer[api.Piece]
	FileBytes int64 // 0 if unknown
}

func (p Pieces) Write(b []byte) (int, error) {
	for piece := range slices.Chunk(b, PieceBytes) {
		if err := p.To.Send(&api.Piece{Data: bytes.Clone(piece), FileBytes: p.FileBytes}); err != nil { // gRPC may read it later
			return 0, err
		}
	}
	return len(b), nil
}

// SendFile sends a file in pieces, and also writes it to tee. Errors of the file are *fs.PathError.
func SendFile(to grpc.ServerStreamingServer[api.Piece], f *os.File, tee io.Writer) error {
	info, err := f.Stat()
	if err == nil {
		_, err = io.CopyBuffer(Pieces{to, info.Size()}, io.TeeReader(f, tee), make([]byte, PieceBytes))
	}
	return err
}

// Package rpc has the code that clients and servers of the coordinators' gRPC API share. NewClientConn
// creates a client connection with the cluster's TLS, back-off and keep-alive settings. ForEachMessage
// reads a server stream, and SendFile streams a file. timeouts.go has the timeouts for large transfers.
//
// The tests of the package's users cover most of it:
//
//	go test ./client ./internal/coordinator
package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"convoy/api"
)

// NewClientConn returns a gRPC client connection to a coordinator. The connection is lazy: it dials at its
// first call.
func NewClientConn(address string, security credentials.TransportCredentials, dial func(context.Context, string) (net.Conn, error), options ...grpc.DialOption) (*grpc.ClientConn, error) {
	// The passthrough resolver makes every connection attempt look up the host name again. So a container
	// that restarts with another IP address is found immediately. gRPC's default DNS resolver would wait
	// half a minute.
	return grpc.NewClient("passthrough:///"+address, append(options,
		grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(dial),
		grpc.WithUserAgent(fmt.Sprint("convoy/", api.Release)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: 2 * time.Second,
		}),
		// A healthy stream can be silent for a long time, so only keep-alive pings detect a hung
		// coordinator.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))...)
}

// DialTCP opens a direct TCP connection. It replaces gRPC's default dialer, which would use the proxy that
// the environment variables name.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// ForEachMessage calls handle for every message of a gRPC server stream. It returns nil at the end of the stream, or
// the first error from the stream or from handle.
func ForEachMessage[T any](stream grpc.ServerStreamingClient[T], handle func(*T) error) error {
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = handle(m)
		}
		if err != nil {
			return err
		}
	}
}

// MaxFilePieceBytes is the maximum amount of file data in one message of a gRPC file stream. It is well below
// gRPC's default message limit of 4 MB, and large enough to keep the overhead for each message small.
const MaxFilePieceBytes = 1 << 20

// FileStreamWriter is an io.Writer that sends the written bytes on a gRPC stream, as api.Piece messages of at most
// MaxFilePieceBytes each.
type FileStreamWriter struct {
	Stream         grpc.ServerStreamingServer[api.Piece]
	TotalFileBytes int64 // the total size of the file, which every message repeats; 0 if unknown
}

func (w FileStreamWriter) Write(b []byte) (int, error) {
	for piece := range slices.Chunk(b, MaxFilePieceBytes) {
		if err := w.Stream.Send(&api.Piece{Data: bytes.Clone(piece), FileBytes: w.TotalFileBytes}); err != nil { // the bytes are cloned because gRPC may read the message after Send returns
			return 0, err
		}
	}
	return len(b), nil
}

// SendFile streams the file f to a gRPC client, and also writes the file's bytes to tee. Errors from
// reading the file have the type *fs.PathError.
func SendFile(to grpc.ServerStreamingServer[api.Piece], f *os.File, tee io.Writer) error {
	info, err := f.Stat()
	if err == nil {
		_, err = io.CopyBuffer(FileStreamWriter{to, info.Size()}, io.TeeReader(f, tee), make([]byte, MaxFilePieceBytes))
	}
	return err
}

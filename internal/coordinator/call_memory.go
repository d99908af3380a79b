package coordinator

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/system/budget"
	"convoy/keys"
)

const (
	// streamWindowBytes is how much a client may send before the call's handler asks for the request.
	// gRPC extends the window to the whole request from then on. By default it would grow the window to
	// 16 MiB, which each call that waits for memory could then fill.
	streamWindowBytes = 64 << 10
	// connWindowBytes lets one connection use a fast link with a long round trip. It takes no memory,
	// because the windows of the streams limit what arrives.
	connWindowBytes = 16 << 20
	// callOverheadBytes is the memory of a call besides its messages: its window and its goroutine.
	callOverheadBytes = streamWindowBytes + 32<<10
)

// transferBytesByMethod lists the calls that move much data, with the memory that each reserves before
// its request is read. A shard has about 4 MB, and is in memory once for each encoding and decoding.
// A file is streamed through a buffer and one copy of it.
var transferBytesByMethod = map[string]int64{
	api.Jobs_PutShard_FullMethodName:            16 << 20,
	api.Patches_PutPatch_FullMethodName:         16 << 20,
	api.Shards_FetchShard_FullMethodName:        8 << 20,
	api.Examples_FetchExamples_FullMethodName:   8 << 20,
	api.Jobs_Model_FullMethodName:               3 << 20,
	api.Replicas_FetchCheckpoint_FullMethodName: 3 << 20,
	api.Operations_Backup_FullMethodName:        3 << 20,
}

// callMemory makes all gRPC calls that arrive over TCP draw on the memory budget. Interceptors cannot do
// that, because they run only after a unary request is in memory. So callMemory wraps the handlers while
// they are registered, and wraps the connections after their handshake. It is safe for concurrent use.
type callMemory struct {
	coordinatorID string
	budget        *budget.Budget
	log           *zap.Logger
	// connsByAddresses maps the result of addressPair to the open *meteredConn.
	connsByAddresses sync.Map
}

func addressPair(local, remote net.Addr) [2]string { return [2]string{local.String(), remote.String()} }

// serverOptions returns the options that the gRPC server needs in addition to the registrar. They include
// the server's transport security.
func (m *callMemory) serverOptions(security credentials.TransportCredentials) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(meteredCredentials{security, m}), grpc.ForceServerCodecV2(newMeteredCodec()),
		grpc.StaticStreamWindowSize(streamWindowBytes), grpc.StaticConnWindowSize(connWindowBytes),
	}
}

// meteredCredentials wraps each TCP connection that has passed its handshake in a meteredConn.
type meteredCredentials struct {
	credentials.TransportCredentials
	memory *callMemory
}

func (c meteredCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if _, isTCP := raw.RemoteAddr().(*net.TCPAddr); err != nil || !isTCP {
		return conn, info, err
	}
	m, key := c.memory, addressPair(raw.LocalAddr(), raw.RemoteAddr())
	metered := &meteredConn{Conn: conn, account: m.budget.AddPeer("gRPC connection at "+raw.RemoteAddr().String(), raw, m.log)}
	metered.closed, metered.markClosed = context.WithCancel(context.Background())
	m.connsByAddresses.Store(key, metered)
	context.AfterFunc(metered.closed, func() { m.connsByAddresses.CompareAndDelete(key, metered) })
	return metered, info, nil
}

// connOf returns the connection of a call. It returns nil for a call from within this process, or if the
// connection has closed.
func (m *callMemory) connOf(ctx context.Context) *meteredConn {
	from, _ := peer.FromContext(ctx)
	value, _ := m.connsByAddresses.Load(addressPair(from.LocalAddr, from.Addr))
	conn, _ := value.(*meteredConn)
	return conn
}

// A meteredServer is a gRPC server whose services draw on the memory budget.
type meteredServer struct {
	*grpc.Server
	memory *callMemory
}

// RegisterService implements grpc.ServiceRegistrar.
func (s meteredServer) RegisterService(desc *grpc.ServiceDesc, service any) {
	desc = new(*desc)
	desc.Methods, desc.Streams = slices.Clone(desc.Methods), slices.Clone(desc.Streams)
	for i, method := range desc.Methods {
		desc.Methods[i].Handler = s.memory.meterUnary(method.Handler)
	}
	for i, stream := range desc.Streams {
		desc.Streams[i].Handler = s.memory.meterStream(stream.Handler)
	}
	s.Server.RegisterService(desc, service)
}

// A meteredCall is the memory that one call holds.
type meteredCall struct {
	conn *meteredConn
	// overhead and transfer are nil if the call needs no such reservation.
	overhead, transfer *budget.Reservation
	// requestBytes is charged to the connection until the handler returns.
	requestBytes int64
}

// beginCall reserves a call's memory, or returns the refusal for its client.
//
// Only users' calls are refused for their number, so that users cannot keep workers from training.
// Workers' transfers go first, for the same reason. A coordinator's own calls never wait: they serve
// calls that already hold memory at that coordinator, so two coordinators could wait for each other.
func (m *callMemory) beginCall(ctx context.Context, conn *meteredConn) (_ *meteredCall, err error) {
	call, role := &meteredCall{conn: conn}, callerIdentity(ctx).Role
	if role == keys.Coordinator {
		return call, nil
	}
	if role != keys.Worker {
		call.overhead = m.budget.Requests.NewReservation()
		err = call.overhead.Grow(callOverheadBytes)
	}
	if method, _ := grpc.Method(ctx); err == nil && transferBytesByMethod[method] > 0 {
		call.transfer, err = m.budget.Transfers.Reserve(ctx, transferBytesByMethod[method], role == keys.Worker)
	}
	if err == nil {
		return call, nil
	}
	call.end()
	if !errors.Is(err, budget.ErrFull) {
		return nil, status.FromContextError(err).Err()
	}
	m.log.Warn("call refused for lack of memory", zap.String("peer", conn.RemoteAddr().String()))
	return nil, status.Errorf(codes.Unavailable, "coordinator %s is busy: %v", m.coordinatorID, err) // clients retry this code
}

// receiveRequest reads the call's first message with receive.
func (c *meteredCall) receiveRequest(request any, receive func(any) error) error {
	c.conn.beginReceiving()
	err := receive(request)
	bytes := int64(proto.Size(request.(proto.Message)))
	c.conn.endReceiving(bytes)
	if c.transfer == nil {
		c.requestBytes = bytes
		c.conn.account.Charge(bytes)
	}
	return err
}

func (c *meteredCall) end() {
	c.conn.account.Charge(-c.requestBytes)
	c.overhead.Release()
	c.transfer.Release()
}

func (m *callMemory) meterUnary(handle grpc.MethodHandler) grpc.MethodHandler {
	return func(service any, ctx context.Context, receive func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		conn := m.connOf(ctx)
		if conn == nil {
			return handle(service, ctx, receive, interceptor)
		}
		call, err := m.beginCall(ctx, conn)
		if err != nil {
			return nil, err
		}
		defer call.end()
		response, err := handle(service, ctx, func(request any) error { return call.receiveRequest(request, receive) }, interceptor)
		if err != nil {
			return nil, err
		}
		// The response stays in memory until the client has read it, so it takes over the reservation.
		metered := meteredResponse{response.(proto.Message), conn, call.transfer}
		call.transfer = nil
		return metered, nil
	}
}

func (m *callMemory) meterStream(handle grpc.StreamHandler) grpc.StreamHandler {
	return func(service any, stream grpc.ServerStream) error {
		conn := m.connOf(stream.Context())
		if conn == nil {
			return handle(service, stream)
		}
		call, err := m.beginCall(stream.Context(), conn)
		if err != nil {
			return err
		}
		defer call.end()
		return handle(service, &meteredStream{ServerStream: stream, call: call})
	}
}

type meteredStream struct {
	grpc.ServerStream
	call       *meteredCall
	hasRequest bool
}

// RecvMsg meters only the first message. A client may send later ones whenever it likes, so waiting for
// them is no stall.
func (s *meteredStream) RecvMsg(m any) error {
	if s.hasRequest {
		return s.ServerStream.RecvMsg(m)
	}
	s.hasRequest = true
	return s.call.receiveRequest(m, s.ServerStream.RecvMsg)
}

func (s *meteredStream) SendMsg(m any) error {
	return s.ServerStream.SendMsg(meteredResponse{message: m.(proto.Message), conn: s.call.conn})
}

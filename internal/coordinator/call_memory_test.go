package coordinator

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/budget"
)

// largeMessageServer takes and sends large messages.
type largeMessageServer struct {
	api.UnimplementedJobsServer
	api.UnimplementedShardsServer
}

func (largeMessageServer) FetchShard(context.Context, *api.FetchShardRequest) (*api.FetchShardResponse, error) {
	return &api.FetchShardResponse{Data: make([]byte, 1<<20)}, nil
}

func (largeMessageServer) Status(context.Context, *api.JobRequest) (*api.JobStatus, error) {
	return &api.JobStatus{Recipe: strings.Repeat("x", 2<<20)}, nil
}

func (largeMessageServer) Model(_ *api.JobRequest, stream grpc.ServerStreamingServer[api.Piece]) error {
	_, err := rpc.FileStreamWriter{Stream: stream}.Write(make([]byte, 3<<20))
	return err
}

func (largeMessageServer) PutShard(context.Context, *api.PutShardRequest) (*api.PutShardResponse, error) {
	return &api.PutShardResponse{}, nil
}

func (largeMessageServer) Submit(context.Context, *api.SubmitRequest) (*api.SubmitResponse, error) {
	return &api.SubmitResponse{}, nil
}

// pretendTCPListener gives in-memory connections the addresses of TCP, so that they are metered.
type pretendTCPListener struct {
	*bufconn.Listener
	lastPort atomic.Int32
}

type pretendTCPConn struct {
	net.Conn
	remote net.Addr
}

func (c pretendTCPConn) RemoteAddr() net.Addr { return c.remote }

func (l *pretendTCPListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return pretendTCPConn{conn, &net.TCPAddr{Port: int(l.lastPort.Add(1))}}, err
}

// freezingConn stops sending after some bytes, like a client whose laptop is closed.
type freezingConn struct {
	net.Conn
	bytesLeft int
}

func (c *freezingConn) Write(b []byte) (int, error) {
	if c.bytesLeft -= len(b); c.bytesLeft < 0 {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

const testBudgetBytes = 32 << 20

// startMeteredServer returns the server's budget, and a function that connects a new client, which
// freezes after it has sent the given bytes.
func startMeteredServer(t *testing.T) (*budget.Budget, func(sendsBytes int) *grpc.ClientConn) {
	memory, listener := &callMemory{coordinatorID: "a", budget: budget.New(testBudgetBytes), log: zap.NewNop()}, &pretendTCPListener{Listener: bufconn.Listen(16 << 10)}
	server := meteredServer{grpc.NewServer(memory.serverOptions(insecure.NewCredentials())...), memory}
	api.RegisterJobsServer(server, largeMessageServer{})
	api.RegisterShardsServer(server, largeMessageServer{})
	go func() { _ = server.Serve(listener) }() // it ends with Stop
	t.Cleanup(server.Stop)
	return memory.budget, func(sendsBytes int) *grpc.ClientConn {
		conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(1<<16),
			grpc.WithDisableRetry(), grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
				conn, err := listener.Dial()
				return &freezingConn{conn, sendsBytes}, err
			}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
}

// callWithoutReading sends a request, and never reads the response.
func callWithoutReading(ctx context.Context, conn *grpc.ClientConn, method string, request any) {
	go func() {
		if stream, err := conn.NewStream(ctx, &grpc.StreamDesc{}, method); err == nil {
			_ = stream.SendMsg(request) // the server may have disconnected this client
		}
	}()
	synctest.Wait()
}

func TestStalledClientsStayWithinTheBudgetAndKeepNobodyOut(t *testing.T) {
	const never, large = 1 << 30, 3 << 20
	for method, c := range map[string]struct {
		request    any
		sendsBytes int
	}{
		api.Shards_FetchShard_FullMethodName: {&api.FetchShardRequest{}, never},
		api.Jobs_Status_FullMethodName:       {&api.JobRequest{}, never},
		api.Jobs_Model_FullMethodName:        {&api.JobRequest{}, never},
		api.Jobs_PutShard_FullMethodName:     {&api.PutShardRequest{Data: make([]byte, large)}, 2 << 20},
		api.Jobs_Submit_FullMethodName:       {&api.SubmitRequest{Manifest: make([]byte, large)}, 2 << 20},
	} {
		t.Run(method, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, connect := startMeteredServer(t)
				stalled, leave := context.WithCancel(t.Context())
				var conns []*grpc.ClientConn
				for range 24 {
					conns = append(conns, connect(c.sendsBytes))
					callWithoutReading(stalled, conns[len(conns)-1], method, c.request)
					if used := b.Usage().UsedBytes; used == 0 || used > testBudgetBytes+callOverheadBytes {
						t.Fatalf("the stalled clients hold %d bytes", used)
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 3*budget.StallTimeout)
				defer cancel()
				healthy := api.NewJobsClient(connect(never))
				_, err := healthy.PutShard(ctx, &api.PutShardRequest{Data: make([]byte, large)})
				if err != nil || b.Usage().DisconnectedPeers == 0 {
					t.Errorf("a healthy upload: %v; %+v", err, b.Usage())
				}
				leave()
				for _, conn := range conns {
					_ = conn.Close()
				}
				if synctest.Wait(); b.Usage().UsedBytes != 0 {
					t.Errorf("after all clients have gone: %+v", b.Usage())
				}
			})
		})
	}
}

func TestFinishedAndCancelledCallsHoldNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, connect := startMeteredServer(t)
		conn := connect(1 << 30)
		jobs := api.NewJobsClient(conn)
		_, shardErr := api.NewShardsClient(conn).FetchShard(t.Context(), &api.FetchShardRequest{})
		_, submitErr := jobs.Submit(t.Context(), &api.SubmitRequest{Manifest: make([]byte, 1<<20)})
		model, err := jobs.Model(t.Context(), &api.JobRequest{})
		for err == nil {
			_, err = model.Recv()
		}
		if shardErr != nil || submitErr != nil || err != io.EOF {
			t.Fatal(shardErr, submitErr, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		callWithoutReading(ctx, conn, api.Shards_FetchShard_FullMethodName, &api.FetchShardRequest{})
		callWithoutReading(ctx, conn, api.Jobs_Model_FullMethodName, &api.JobRequest{})
		cancel()
		time.Sleep(2 * budget.StallTimeout)
		if used := b.Usage().UsedBytes; used != 0 {
			t.Errorf("%d bytes stay in use", used)
		}

		// With the pool full, a call is refused, and the idle connection is no stalled peer.
		if err := b.Requests.NewReservation().Grow(testBudgetBytes); err != nil {
			t.Fatal(err)
		}
		_, err = jobs.Status(t.Context(), &api.JobRequest{})
		if wantError(t, err, "coordinator a is busy", "try again"); status.Code(err) != codes.Unavailable || b.Usage().DisconnectedPeers != 0 {
			t.Errorf("%v; %+v", err, b.Usage())
		}
	})
}

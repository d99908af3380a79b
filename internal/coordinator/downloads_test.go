package coordinator

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"convoy/api"
)

type imageServer struct {
	api.UnimplementedExamplesServer
}

func (imageServer) FetchExamples(_ context.Context, req *api.FetchExamplesRequest) (*api.FetchExamplesResponse, error) {
	return &api.FetchExamplesResponse{Images: [][]byte{make([]byte, req.Shards[0].Examples[0])}}, nil
}

// A response occupies its download slot until it is sent, or until its receiver has gone.
func TestDownloadsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, listener := newDatasetResponseLimiter(2), bufconn.Listen(1<<10)
		server := grpc.NewServer(grpc.ForceServerCodecV2(d), grpc.UnaryInterceptor(d.interceptUnary))
		api.RegisterExamplesServer(server, imageServer{})
		go func() { _ = server.Serve(listener) }() // it ends with Stop
		defer server.Stop()
		conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(1<<16),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return listener.Dial() }))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		request := func(bytes uint32) *api.FetchExamplesRequest {
			return &api.FetchExamplesRequest{Images: true, Shards: []*api.ShardExamples{{Examples: []uint32{bytes}}}}
		}
		expect := func(description string, turns int) {
			t.Helper()
			if synctest.Wait(); len(d.slots) != turns {
				t.Errorf("%s, %d turns are taken, want %d", description, len(d.slots), turns)
			}
		}
		for _, bytes := range []uint32{10, 1 << 20, 1 << 20, 1 << 20} {
			if got, err := api.NewExamplesClient(conn).FetchExamples(t.Context(), request(bytes)); err != nil || len(got.Images[0]) != int(bytes) {
				t.Fatalf("%d bytes: %v", bytes, err)
			}
			expect("after an answer", 0)
		}
		stall := func(ctx context.Context) {
			s, err := conn.NewStream(ctx, &grpc.StreamDesc{}, api.Examples_FetchExamples_FullMethodName)
			if err != nil || s.SendMsg(request(1<<20)) != nil {
				t.Fatal("no call:", err)
			}
		}
		ctx, leave := context.WithCancel(t.Context())
		for range 3 {
			stall(ctx)
		}
		expect("with three receivers that do not read", 2)
		leave()
		expect("after they have gone", 0)
		stall(t.Context())
		time.Sleep(2 * maxResponseSlotHoldTime)
		expect("after the limit", 0)
	})
}

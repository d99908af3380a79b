package coordinator

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// These limits keep callers without a key from using much memory. A health check is one small call.
const (
	maxHealthStreams      = 16
	maxHealthRequestBytes = 16 << 10
)

var errNeedsKey = status.Error(codes.Unauthenticated, "this cluster needs a key: use the account that runs it, with the coordinator's release "+
	"and without --insecure, or ask its owner for a token from `coordinator token create --role user`")

// serveHealthWithoutKeys answers gRPC health checks without TLS until ctx ends, and refuses all other
// calls. A cluster with its account's keys does this, because the probes of a supervisor run under
// other accounts, and the answer reveals nothing private.
func (s *Server) serveHealthWithoutKeys(ctx context.Context) {
	server := grpc.NewServer(
		grpc.MaxConcurrentStreams(maxHealthStreams), grpc.MaxRecvMsgSize(maxHealthRequestBytes), grpc.MaxHeaderListSize(maxHealthRequestBytes),
		grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
			s.cfg.Metrics.CountRejectedCall("unknown", "key")
			return errNeedsKey
		}))
	grpc_health_v1.RegisterHealthServer(server, s.health)
	defer context.AfterFunc(ctx, server.Stop)()
	_ = server.Serve(s.healthListener) // the listener fails only when it is closed
}

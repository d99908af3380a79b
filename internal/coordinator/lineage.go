package coordinator

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/rpc"
)

// methodsAllowedBeforeJoin lists the gRPC methods that a coordinator serves before it knows its
// cluster's unique ID. They concern only the coordinator itself.
var methodsAllowedBeforeJoin = []string{
	api.Replicas_Held_FullMethodName, api.Operations_Machine_FullMethodName, api.Keys_Refresh_FullMethodName, grpc_health_v1.Health_Check_FullMethodName,
}

// clusterUID returns the cluster's unique ID. It returns "" until the replica is open and has learned
// the ID.
func (s *serviceBase) clusterUID() string {
	if s.replica == nil {
		return ""
	}
	return s.replica.ClusterUID()
}

// checkCallerClusterUID rejects a call whose header carries the unique ID of another cluster. The error
// has the code Unavailable, so the client tries its other addresses. A local run skips the check: it
// has its own certificate authority, so a valid TLS key already identifies the cluster.
func (s *serviceBase) checkCallerClusterUID(ctx context.Context, method string) error {
	header := metadata.ValueFromIncomingContext(ctx, rpc.ClusterIDMetadataKey)
	if len(header) == 0 || s.cfg.InProcess {
		return nil
	}
	reason := "belongs to another cluster than this key, although their authority is the same: if it replaces that cluster, join it with a new token"
	switch uid := s.clusterUID(); {
	case rpc.IsSameOrLaterGeneration(uid, header[0]), uid == "" && slices.Contains(methodsAllowedBeforeJoin, method):
		return nil
	case uid == "":
		return status.Errorf(codes.Unavailable, "coordinator %s %s", s.cfg.ID, s.replica.NotReadyReason())
	case rpc.IsSameOrLaterGeneration(header[0], uid):
		reason = "belongs to this key's cluster as it was before a recovery or a restore: stop it; if that was undone, use `coordinator login` with its address, or a new token"
	}
	rejection := status.Newf(codes.Unavailable, "coordinator %s %s", s.cfg.ID, reason)
	if detailed, err := rejection.WithDetails(&errdetails.ErrorInfo{Reason: rpc.WrongClusterReason, Domain: "convoy"}); err == nil {
		rejection = detailed
	}
	return rejection.Err()
}

func (s *serviceBase) checkClusterUIDUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := s.checkCallerClusterUID(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func (s *serviceBase) checkClusterUIDStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if err := s.checkCallerClusterUID(ss.Context(), info.FullMethod); err != nil {
		return err
	}
	return handler(srv, ss)
}

// WatchMemberAddresses calls onChange with the cluster's unique ID and the members' gRPC addresses, once at the
// start and again after each change, until ctx ends. It makes no calls while this coordinator is
// catching up.
func (s *Server) WatchMemberAddresses(ctx context.Context, onChange func(uid string, addresses []string)) {
	var reported []string
	for range watchChanges(ctx, s.replica.Changed) {
		current := []string{s.replica.ClusterUID()}
		for _, m := range s.members() {
			// Skip a member that has no host:port because another member has taken over its address.
			if strings.Contains(m.Address, ":") {
				current = append(current, m.Address)
			}
		}
		if current[0] != "" && !slices.Equal(current, reported) && s.replica.NotReadyReason() == "" {
			reported = current
			onChange(current[0], slices.Clone(current[1:]))
		}
	}
}

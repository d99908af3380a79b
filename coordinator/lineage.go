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
	"convoy/cluster/lineage"
)

// aboutItself are the calls that a coordinator answers before it knows its cluster.
var aboutItself = []string{
	api.Replicas_Held_FullMethodName, api.Operations_Machine_FullMethodName, api.Keys_Refresh_FullMethodName, grpc_health_v1.Health_Check_FullMethodName,
}

// uid returns the cluster's identity, "" before the replica is open or knows it.
func (s *node) uid() string {
	if s.replica == nil {
		return ""
	}
	return s.replica.UID()
}

// checkCluster refuses a caller that belongs to another cluster. The code makes it try its other
// addresses. A run has an authority of its own, so its key is enough.
func (s *node) checkCluster(ctx context.Context, method string) error {
	named := metadata.ValueFromIncomingContext(ctx, lineage.Header)
	if len(named) == 0 || s.cfg.InProcess {
		return nil
	}
	why := "belongs to another cluster than this key, although their authority is the same: if it replaces that cluster, join it with a new token"
	switch uid := s.uid(); {
	case lineage.Continues(uid, named[0]), uid == "" && slices.Contains(aboutItself, method):
		return nil
	case uid == "":
		return status.Errorf(codes.Unavailable, "coordinator %s %s", s.cfg.ID, s.replica.Unready())
	case lineage.Continues(named[0], uid):
		why = "belongs to this key's cluster as it was before a recovery or a restore: stop it; if that was undone, use `coordinator login` with its address, or a new token"
	}
	refusal := status.Newf(codes.Unavailable, "coordinator %s %s", s.cfg.ID, why)
	if detailed, err := refusal.WithDetails(&errdetails.ErrorInfo{Reason: lineage.Refused, Domain: "convoy"}); err == nil {
		refusal = detailed
	}
	return refusal.Err()
}

func (s *node) ownClusterUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := s.checkCluster(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func (s *node) ownClusterStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if err := s.checkCluster(ss.Context(), info.FullMethod); err != nil {
		return err
	}
	return handler(srv, ss)
}

// FollowMembers calls changed with the cluster's identity and its members' addresses, at first and
// after each change, until ctx ends. It says nothing while this coordinator catches up.
func (s *Server) FollowMembers(ctx context.Context, changed func(uid string, addresses []string)) {
	var told []string
	for range changes(ctx, s.replica.Changed) {
		now := []string{s.replica.UID()}
		for _, m := range s.members() {
			if strings.Contains(m.Address, ":") { // one whose address another has taken has none
				now = append(now, m.Address)
			}
		}
		if now[0] != "" && !slices.Equal(now, told) && s.replica.Unready() == "" {
			told = now
			changed(now[0], slices.Clone(now[1:]))
		}
	}
}

package coordinator

import (
	"context"
	"errors"
	"net"
	"strconv"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/ps/raftnode"
)

func (s *jobService) Cluster(ctx context.Context, _ *api.ClusterRequest) (*api.ClusterStatus, error) {
	return s.replica.ClusterStatus(ctx), nil
}

func (s *jobService) AddReplica(ctx context.Context, req *api.AddReplicaRequest) (*api.ClusterStatus, error) {
	if err := bus.CheckName(req.GetId()); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "coordinator's name: %v", err)
	}
	for _, address := range []string{req.GetAddress(), req.GetRaftAddress()} {
		if err := checkDialableAddress(address); err != nil {
			return nil, err
		}
	}
	err := s.replica.AddMember(ctx, raftnode.Member{ID: req.GetId(), Address: req.GetAddress(), RaftAddress: req.GetRaftAddress()})
	return s.membershipChangeResponse(ctx, err)
}

// checkDialableAddress returns an InvalidArgument error unless address is a host:port that other hosts
// could dial. It rejects wildcard hosts such as 0.0.0.0.
func checkDialableAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	portNumber, portErr := strconv.Atoi(port)
	wellFormed := err == nil && len(address) <= 255
	validPort := portErr == nil && portNumber >= 1 && portNumber <= 65535
	validHost := host != "" && (ip == nil || !ip.IsUnspecified())
	if !wellFormed || !validPort || !validHost {
		return status.Errorf(codes.InvalidArgument, "other computers cannot reach %q: want host:port, such as 10.0.0.4:7070", address)
	}
	return nil
}

func (s *jobService) RemoveReplica(ctx context.Context, req *api.RemoveReplicaRequest) (*api.ClusterStatus, error) {
	return s.membershipChangeResponse(ctx, s.replica.RemoveMember(ctx, req.GetId()))
}

func (s *jobService) TransferLeader(ctx context.Context, req *api.TransferLeaderRequest) (*api.ClusterStatus, error) {
	// If From names another coordinator, leadership has already moved and this call is a retry.
	if req.GetFrom() != "" && req.GetFrom() != s.cfg.ID {
		return s.replica.ClusterStatus(ctx), nil
	}
	return s.membershipChangeResponse(ctx, s.replica.TransferLeadership(ctx, req.GetId()))
}

// membershipChangeResponse turns the result of a membership change or a leadership transfer into a gRPC
// response. It returns the cluster's status on success. If this replica is not the leader, it returns
// errLeaderMoved, so that the call is retried at the next leader.
func (s *jobService) membershipChangeResponse(ctx context.Context, err error) (*api.ClusterStatus, error) {
	switch {
	case errors.Is(err, raftnode.ErrNotLeader):
		return nil, errLeaderMoved
	case err != nil:
		return nil, err
	}
	return s.replica.ClusterStatus(ctx), nil
}

// logFaultTolerance logs how many coordinator failures the cluster can survive. It does so at the start
// and whenever the number of Raft voters changes, until ctx ends.
func (s *jobService) logFaultTolerance(ctx context.Context) {
	loggedVoters := 0
	for range watchChanges(ctx, s.replica.Changed) {
		if n := s.voterCount(); n != loggedVoters {
			loggedVoters = n
			switch n {
			case 1:
				s.log.Warn("one coordinator votes: what is committed is as durable as its disk; three survive the loss of any one")
			case 2:
				s.log.Warn("two coordinators vote: the loss of either one stops the jobs until it is back; three survive the loss of any one")
			default:
				s.log.Info("coordinators vote", zap.Int("voters", n), zap.Int("may_be_lost", max(n-1, 0)/2))
			}
			// With OnePort the warning does not apply: a coordinator that loses its data folder also
			// loses its TLS key.
			hasNoConfiguredPeers := len(s.cfg.Members) < 2 && len(s.cfg.Join) == 0
			if n > 1 && hasNoConfiguredPeers && !s.cfg.OnePort {
				s.log.Warn("the command line names no other coordinator: after the loss of its folder, this one begins a second cluster unless the others run",
					zap.String("advice", "give it all coordinators in --peers, or --join"))
			}
		}
	}
}

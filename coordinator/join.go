package coordinator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/job"
	"convoy/ps"
	"convoy/ps/raftnode"
)

// joinLimit is how long the cluster to join may take to answer.
const joinLimit = 10 * time.Second

// joiner decides whether a coordinator founds, joins or continues a cluster.
type joiner struct {
	*node
	listener net.Listener // of gRPC
}

// prepareFolder returns an error if the data folder belongs to another coordinator or, with
// Join, to another cluster.
func (s *joiner) prepareFolder(raft net.Listener) error {
	folder, err := ps.ReadIdentity(s.cfg.Dir)
	if err != nil {
		return err
	}
	if folder.Replica != "" && folder.Replica != s.cfg.ID {
		return fmt.Errorf("data folder %s belongs to coordinator %s of cluster %s, this one is %s: give each its own folder", s.cfg.Dir, folder.Replica, folder.Cluster, s.cfg.ID)
	}
	if len(s.cfg.Join) == 0 || s.cfg.Rejoins || s.cfg.OnePort && folder.UID != "" { // its key has tied the folder to one cluster
		return nil
	}
	cluster, err := s.askCluster(clusterStatus)
	switch {
	case err != nil && folder.UID != "":
		s.log.Warn("the cluster does not answer; continuing as the member that this folder belongs to", zap.Error(err))
		return nil
	case err != nil:
		return err
	}
	if err := s.mayJoin(cluster, folder, raft); err != nil {
		return err
	}
	if folder.UID != "" {
		return nil
	}
	if s.cfg.OnePort {
		if err := s.addSelf(raft); err != nil {
			return err
		}
	}
	return ps.WriteIdentity(s.cfg.Dir, ps.Identity{Replica: s.cfg.ID, Cluster: cluster.Cluster, UID: cluster.Uid})
}

// addSelf makes this coordinator a member. The answer has all that joined before it.
func (s *joiner) addSelf(raft net.Listener) error {
	self := s.cfg.self(raft)
	cluster, err := s.askCluster(func(ctx context.Context, c api.JobsClient) (*api.ClusterStatus, error) {
		return c.AddReplica(ctx, &api.AddReplicaRequest{Id: self.ID, Address: self.Address, RaftAddress: self.RaftAddress})
	})
	for _, r := range cluster.GetReplicas() {
		if r.Id != self.ID && !slices.Contains(s.cfg.Join, r.Address) {
			s.cfg.Join = append(slices.Clip(s.cfg.Join), r.Address)
		}
	}
	return err
}

// clusterCall is a call that returns the status of a cluster.
type clusterCall func(context.Context, api.JobsClient) (*api.ClusterStatus, error)

func clusterStatus(ctx context.Context, c api.JobsClient) (*api.ClusterStatus, error) {
	return c.Cluster(ctx, &api.ClusterRequest{})
}

// askCluster makes a call at the cluster to join.
func (s *joiner) askCluster(call clusterCall) (*api.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(context.Background(), joinLimit)
	defer cancel()
	for pause := time.Tick(200 * time.Millisecond); ; {
		var errs []error
		for _, address := range s.cfg.Join {
			cluster, err := s.askClusterAt(ctx, address, call)
			switch status.Code(err) {
			case codes.OK:
				return cluster, nil
			case codes.AlreadyExists, codes.InvalidArgument:
				return nil, fmt.Errorf("join a cluster: %s", status.Convert(err).Message())
			}
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
		}
		select {
		case <-pause:
		case <-ctx.Done():
			return nil, fmt.Errorf("join a cluster: %w; give the gRPC address of a coordinator that runs, as host:port", errors.Join(errs...))
		}
	}
}

func (s *joiner) askClusterAt(ctx context.Context, address string, call clusterCall) (*api.ClusterStatus, error) {
	conn, err := s.conns.to(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinLimit/3)
	defer cancel()
	cluster, err := call(ctx, api.NewJobsClient(conn))
	if err == nil && cluster.Uid == "" {
		err = errors.New("it has no leader yet, or it is a single coordinator without --raft-listen")
	}
	return cluster, err
}

// mayJoin returns an error if this process or its folder does not fit the cluster. If the
// cluster has other host names for this coordinator's addresses, it takes those.
func (s *joiner) mayJoin(cluster *api.ClusterStatus, folder ps.Identity, raft net.Listener) error {
	switch dir := s.cfg.Dir; {
	case cluster.Cluster != s.cfg.Cluster:
		return fmt.Errorf("the cluster at %s is named %s, but this coordinator has --cluster %s: use the same name", strings.Join(s.cfg.Join, ","), cluster.Cluster, s.cfg.Cluster)
	case cluster.ArithmeticVersion != job.ArithmeticVersion:
		return fmt.Errorf("the cluster has arithmetic version %d, this coordinator %d: run the same release everywhere", cluster.ArithmeticVersion, job.ArithmeticVersion)
	case folder.UID != "" && folder.UID != cluster.Uid:
		return fmt.Errorf("data folder %s belongs to another cluster (%s): use an empty folder", dir, folder.Cluster)
	case folder.UID == "" && raftnode.HasLog(dir):
		return fmt.Errorf("data folder %s has the log of a cluster that cannot be joined: use an empty folder", dir)
	}
	for _, r := range cluster.Replicas {
		if r.Id == s.cfg.ID {
			return s.isListed(r, raft)
		}
	}
	if self := s.cfg.self(raft); !s.cfg.OnePort {
		s.log.Warn("this coordinator waits to be added to the cluster",
			zap.String("advice", fmt.Sprintf("coordinator cluster add %s=%s/%s --addr %s", self.ID, self.Address, self.RaftAddress, s.cfg.Join[0])))
	}
	return nil
}

// isListed returns an error if the member that the cluster has under this name is another
// process.
func (s *joiner) isListed(listed *api.ReplicaStatus, raft net.Listener) error {
	self := s.cfg.self(raft)
	raftNamed := len(s.cfg.Members) > 0 && s.cfg.Members[0].RaftAddress != ""
	switch {
	case !sameAddress(listed.Address, self.Address, s.cfg.named, s.listener) || !sameAddress(listed.RaftAddress, self.RaftAddress, raftNamed, raft):
		return fmt.Errorf("the cluster has a coordinator %s at %s/%s, this one is at %s/%s: give this one another name, or remove that one first with `coordinator cluster remove %s`",
			self.ID, listed.Address, listed.RaftAddress, self.Address, self.RaftAddress, self.ID)
	case listed.Reachable:
		return fmt.Errorf("coordinator %s runs already, at %s: give this one another name", self.ID, listed.Address)
	}
	s.cfg.Advertise = listed.Address
	s.cfg.Members = []raftnode.Member{{ID: self.ID, Address: listed.Address, RaftAddress: listed.RaftAddress}}
	return nil
}

// sameAddress reports whether a listed address may be this process's own. If own was given,
// the two must be equal. Otherwise the port must be that of the listener, and so must the
// host, unless it listens on all interfaces.
func sameAddress(listed, own string, given bool, l net.Listener) bool {
	if listed == own || given {
		return listed == own
	}
	host, port, err := net.SplitHostPort(l.Addr().String())
	listedHost, listedPort, bad := net.SplitHostPort(listed)
	if err != nil || bad != nil || port != listedPort {
		return false
	}
	ip := net.ParseIP(host)
	return host == listedHost || (ip != nil && ip.IsUnspecified())
}

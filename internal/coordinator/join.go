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

// joinTimeout limits how long a starting coordinator tries to reach the cluster that it should join. It
// allows for an election in that cluster, and still reports a wrong address soon.
const joinTimeout = 10 * time.Second

// clusterJoiner checks at startup whether a coordinator may bootstrap a new cluster, join an existing
// cluster, or continue as a member.
type clusterJoiner struct {
	*serviceBase
	grpcListener net.Listener
}

// checkFolderAndJoin returns an error if the data folder belongs to another coordinator. If Config.Join
// is set, it also checks that the folder fits the cluster at those addresses, and records that
// cluster's identity in a new folder.
func (j *clusterJoiner) checkFolderAndJoin(raftListener net.Listener) error {
	folder, err := ps.ReadIdentity(j.cfg.Dir)
	if err != nil {
		return err
	}
	if folder.ReplicaID != "" && folder.ReplicaID != j.cfg.ID {
		return fmt.Errorf("data folder %s belongs to coordinator %s of cluster %s, this one is %s: give each its own folder", j.cfg.Dir, folder.ReplicaID, folder.ClusterName, j.cfg.ID)
	}
	// With OnePort, the folder's TLS key already ties the folder to one cluster.
	boundByKey := j.cfg.OnePort && folder.ClusterUID != ""
	if len(j.cfg.Join) == 0 || j.cfg.Rejoins || boundByKey {
		return nil
	}
	cluster, err := j.tryJoinAddressesInTurn(getClusterStatus)
	switch {
	case err != nil && folder.ClusterUID != "":
		j.log.Warn("the cluster does not answer; continuing as the member that this folder belongs to", zap.Error(err))
		return nil
	case err != nil:
		return err
	}
	if err := j.checkCanJoin(cluster, folder, raftListener); err != nil {
		return err
	}
	if folder.ClusterUID != "" {
		return nil
	}
	if j.cfg.OnePort {
		if err := j.addSelfAsMember(raftListener); err != nil {
			return err
		}
	}
	return ps.WriteIdentity(j.cfg.Dir, ps.Identity{ReplicaID: j.cfg.ID, ClusterName: cluster.Cluster, ClusterUID: cluster.Uid})
}

// addSelfAsMember asks the cluster to add this coordinator as a Raft member. It appends the addresses
// of all existing members to Config.Join.
func (j *clusterJoiner) addSelfAsMember(raftListener net.Listener) error {
	self := j.cfg.selfMember(raftListener)
	cluster, err := j.tryJoinAddressesInTurn(func(ctx context.Context, c api.JobsClient) (*api.ClusterStatus, error) {
		return c.AddReplica(ctx, &api.AddReplicaRequest{Id: self.ID, Address: self.Address, RaftAddress: self.RaftAddress})
	})
	for _, r := range cluster.GetReplicas() {
		if r.Id != self.ID && !slices.Contains(j.cfg.Join, r.Address) {
			j.cfg.Join = append(slices.Clip(j.cfg.Join), r.Address)
		}
	}
	return err
}

// clusterStatusCall is a gRPC call that returns the status of a cluster.
type clusterStatusCall func(context.Context, api.JobsClient) (*api.ClusterStatus, error)

func getClusterStatus(ctx context.Context, c api.JobsClient) (*api.ClusterStatus, error) {
	return c.Cluster(ctx, &api.ClusterRequest{})
}

// tryJoinAddressesInTurn tries a call at each address in Config.Join, until the call succeeds, fails for
// good, or joinTimeout has passed.
func (j *clusterJoiner) tryJoinAddressesInTurn(call clusterStatusCall) (*api.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(context.Background(), joinTimeout)
	defer cancel()
	for pause := time.Tick(200 * time.Millisecond); ; {
		var errs []error
		for _, address := range j.cfg.Join {
			cluster, err := j.callJoinAddress(ctx, address, call)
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

func (j *clusterJoiner) callJoinAddress(ctx context.Context, address string, call clusterStatusCall) (*api.ClusterStatus, error) {
	conn, err := j.peerConns.getConn(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout/3)
	defer cancel()
	cluster, err := call(ctx, api.NewJobsClient(conn))
	if err == nil && cluster.Uid == "" {
		err = errors.New("it has no leader yet, or it is a single coordinator without --raft-listen")
	}
	return cluster, err
}

// checkCanJoin returns an error if this process or its data folder is incompatible with the cluster. If
// the cluster already lists this coordinator under other host names, checkCanJoin copies those
// addresses into the configuration.
func (j *clusterJoiner) checkCanJoin(cluster *api.ClusterStatus, folderIdentity ps.Identity, raftListener net.Listener) error {
	switch dir := j.cfg.Dir; {
	case cluster.Cluster != j.cfg.Cluster:
		return fmt.Errorf("the cluster at %s is named %s, but this coordinator has --cluster %s: use the same name", strings.Join(j.cfg.Join, ","), cluster.Cluster, j.cfg.Cluster)
	case cluster.ArithmeticVersion != job.ArithmeticVersion:
		return fmt.Errorf("the cluster has arithmetic version %d, this coordinator %d: run the same release everywhere", cluster.ArithmeticVersion, job.ArithmeticVersion)
	case folderIdentity.ClusterUID != "" && folderIdentity.ClusterUID != cluster.Uid:
		return fmt.Errorf("data folder %s belongs to another cluster (%s): use an empty folder", dir, folderIdentity.ClusterName)
	case folderIdentity.ClusterUID == "" && raftnode.HasLog(dir):
		return fmt.Errorf("data folder %s has the log of a cluster that cannot be joined: use an empty folder", dir)
	}
	for _, r := range cluster.Replicas {
		if r.Id == j.cfg.ID {
			return j.adoptListedOwnAddresses(r, raftListener)
		}
	}
	if self := j.cfg.selfMember(raftListener); !j.cfg.OnePort {
		j.log.Warn("this coordinator waits to be added to the cluster",
			zap.String("advice", fmt.Sprintf("coordinator cluster add %s=%s/%s --addr %s", self.ID, self.Address, self.RaftAddress, j.cfg.Join[0])))
	}
	return nil
}

// adoptListedOwnAddresses returns an error if the member that the cluster lists under this
// coordinator's ID is a different process. Otherwise it copies the member's addresses into the
// configuration.
func (j *clusterJoiner) adoptListedOwnAddresses(listed *api.ReplicaStatus, raftListener net.Listener) error {
	self := j.cfg.selfMember(raftListener)
	raftNamed := len(j.cfg.Members) > 0 && j.cfg.Members[0].RaftAddress != ""
	switch {
	case !matchesOwnAddress(listed.Address, self.Address, j.cfg.hasExplicitAdvertiseAddress, j.grpcListener) || !matchesOwnAddress(listed.RaftAddress, self.RaftAddress, raftNamed, raftListener):
		return fmt.Errorf("the cluster has a coordinator %s at %s/%s, this one is at %s/%s: give this one another name, or remove that one first with `coordinator cluster remove %s`",
			self.ID, listed.Address, listed.RaftAddress, self.Address, self.RaftAddress, self.ID)
	case listed.Reachable:
		return fmt.Errorf("coordinator %s runs already, at %s: give this one another name", self.ID, listed.Address)
	}
	j.cfg.Advertise = listed.Address
	j.cfg.Members = []raftnode.Member{{ID: self.ID, Address: listed.Address, RaftAddress: listed.RaftAddress}}
	return nil
}

// matchesOwnAddress reports whether the address that the cluster lists for a member can belong to this
// process. If this process's own address was configured explicitly, the two must be equal. Otherwise
// the listed port must be the listener's port. The hosts must match too, unless the listener is bound
// to all interfaces.
func matchesOwnAddress(listedAddress, ownAddress string, isConfigured bool, l net.Listener) bool {
	if listedAddress == ownAddress || isConfigured {
		return listedAddress == ownAddress
	}
	host, port, err := net.SplitHostPort(l.Addr().String())
	listedHost, listedPort, bad := net.SplitHostPort(listedAddress)
	if err != nil || bad != nil || port != listedPort {
		return false
	}
	ip := net.ParseIP(host)
	return host == listedHost || (ip != nil && ip.IsUnspecified())
}

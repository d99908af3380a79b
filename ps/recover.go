package ps

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/ps/raftnode"
)

// OfflineReplica gives offline access to the data folder of a stopped replica, for
// disaster recovery: the folder's identity file and its Raft log. No running
// process may be using the folder.
type OfflineReplica struct {
	Identity
	*raftnode.OfflineLog
}

// OpenOfflineReplica opens the identity file and Raft log in the data folder of a
// stopped replica. The caller must close the result.
func OpenOfflineReplica(dir string) (*OfflineReplica, error) {
	id, err := ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	switch {
	case !raftnode.HasLog(dir):
		return nil, fmt.Errorf("%s has no log of a coordinator: name the folder that `coordinator serve` had as --store", dir)
	case id.ReplicaID == "":
		return nil, fmt.Errorf("%s does not say which cluster it belongs to: if its coordinator stopped before it had joined, take the folder of one that voted; "+
			"one that ran without --raft-listen needs no recovery", dir)
	}
	node, err := raftnode.OpenOfflineLog(dir)
	if err != nil {
		return nil, err
	}
	return &OfflineReplica{id, node}, nil
}

// ForceNewCluster makes the stopped replica the only member of its Raft cluster, like
// etcd's --force-new-cluster. Log entries that a quorum committed without this
// replica are lost. The cluster gets a new UID, of a later generation, so that
// its former members cannot rejoin with their old logs.
func (r *OfflineReplica) ForceNewCluster(dir string) error {
	uid := rpc.NextGenerationID(r.ClusterUID)
	begin, err := proto.Marshal(&api.Entry{
		UnixNanos: time.Now().UnixNano(),
		Body:      &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: uid, Recovered: true}},
	})
	if err != nil {
		return err
	}
	if err := r.ForceSingleMemberCluster(r.ReplicaID, begin); err != nil {
		return err
	}
	r.ClusterUID = uid
	return WriteIdentity(dir, r.Identity)
}

// ForceSingleMemberCluster rewrites the Raft configuration in the stopped replica's data folder
// dir, so that self is the only member, as a disaster recovery does. The old
// configuration need not contain self. The function does nothing if the folder
// has no Raft log or cluster UID, or if self already is the only member.
func ForceSingleMemberCluster(dir string, self raftnode.Member) error {
	if id, err := ReadIdentity(dir); err != nil || id.ClusterUID == "" || !raftnode.HasLog(dir) {
		return err
	}
	r, err := OpenOfflineReplica(dir)
	if err != nil {
		return err
	}
	if only := []raftnode.Member{self}; !slices.Equal(r.Members, only) {
		r.Members = only
		err = r.ForceNewCluster(dir)
	}
	return errors.Join(err, r.Close())
}

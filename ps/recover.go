package ps

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/lineage"
	"convoy/ps/raftnode"
)

// Remains gives offline access to the data folder of a stopped replica, for
// disaster recovery: the folder's identity file and its Raft log. No running
// process may be using the folder.
type Remains struct {
	Identity
	*raftnode.Stopped
}

// OpenRemains opens the identity file and Raft log in the data folder of a
// stopped replica. The caller must close the result.
func OpenRemains(dir string) (*Remains, error) {
	id, err := ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	switch {
	case !raftnode.HasLog(dir):
		return nil, fmt.Errorf("%s has no log of a coordinator: name the folder that `coordinator serve` had as --store", dir)
	case id.Replica == "":
		return nil, fmt.Errorf("%s does not say which cluster it belongs to: if its coordinator stopped before it had joined, take the folder of one that voted; "+
			"one that ran without --raft-listen needs no recovery", dir)
	}
	node, err := raftnode.OpenStopped(dir)
	if err != nil {
		return nil, err
	}
	return &Remains{id, node}, nil
}

// Recover makes the stopped replica the only member of its Raft cluster, like
// etcd's --force-new-cluster. Log entries that a quorum committed without this
// replica are lost. The cluster gets a new UID, of a later generation, so that
// its former members cannot rejoin with their old logs.
func (r *Remains) Recover(dir string) error {
	uid := lineage.Next(r.UID)
	begin, err := proto.Marshal(&api.Entry{
		UnixNanos: time.Now().UnixNano(),
		Body:      &api.Entry_ClusterBegin{ClusterBegin: &api.ClusterBegin{Uid: uid, Recovered: true}},
	})
	if err != nil {
		return err
	}
	if err := r.Reset(r.Replica, begin); err != nil {
		return err
	}
	r.UID = uid
	return WriteIdentity(dir, r.Identity)
}

// Isolate rewrites the Raft configuration in the stopped replica's data folder
// dir, so that self is the only member, as a disaster recovery does. The old
// configuration need not contain self. The function does nothing if the folder
// has no Raft log or cluster UID, or if self already is the only member.
func Isolate(dir string, self raftnode.Member) error {
	if id, err := ReadIdentity(dir); err != nil || id.UID == "" || !raftnode.HasLog(dir) {
		return err
	}
	r, err := OpenRemains(dir)
	if err != nil {
		return err
	}
	if only := []raftnode.Member{self}; !slices.Equal(r.Members, only) {
		r.Members = only
		err = r.Recover(dir)
	}
	return errors.Join(err, r.Close())
}

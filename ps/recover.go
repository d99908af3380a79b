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

// Remains is what a data folder has of its cluster. No process may be using the folder.
type Remains struct {
	Identity
	*raftnode.Stopped
}

// OpenRemains reads a data folder whose process has stopped. The caller closes it.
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

// Recover makes the folder's coordinator the only member of its cluster. Decisions that a
// majority took without it are lost. The cluster begins a new generation, so that its former
// members cannot mix with it.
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

// Isolate is Recover for a folder whose log may have any members, even without self. It does nothing
// if the log has not begun, or has only self.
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

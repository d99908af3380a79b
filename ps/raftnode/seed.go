package raftnode

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A seeded group begins with a snapshot instead of a log. The snapshot ends behind the first
// entry of an unseeded node, so such a node gets no vote from a seeded one, and is sent the
// snapshot. The term is later than the one that unbegin undoes.
const seedSnapshotIndex, seedTerm = 2, 2

// writeSeedSnapshot begins the group with Config.Seed, unless it has begun. The term is written last, so
// a start after a crash begins again.
func (n *Node) writeSeedSnapshot(snapshots *snapshotStore, transport raft.Transport) error {
	if term, err := n.store.GetUint64([]byte(currentTermKey)); err != nil || term > 0 {
		return err
	}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, seedSnapshotIndex, 1, n.initialConfiguration(transport), 1, transport)
	if err != nil {
		return err
	}
	if _, err := sink.Write(n.cfg.Seed); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	return n.store.SetUint64([]byte(currentTermKey), seedTerm)
}

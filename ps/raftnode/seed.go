package raftnode

import (
	"errors"

	"github.com/hashicorp/raft"
)

const (
	// restoredClusterSnapshotIndex is the last log index of the snapshot with which a Raft
	// group that is restored from a backup starts. The index is higher than
	// that of the bootstrap entry of a node without the backup. So such a node
	// gets no vote from a restored node, and is sent the snapshot.
	restoredClusterSnapshotIndex = 2
	// restoredClusterInitialTerm is the initial term of a Raft group that is restored from a
	// backup. It is higher than term 1, which undoPartialBootstrap would reset
	// because the log is empty.
	restoredClusterInitialTerm = 2
)

// writeInitialFSMSnapshot stores the snapshot in Config.InitialFSMSnapshot as the initial state of
// a new Raft group. It does nothing if the node already has a term. The term is
// written last, so a restart after a crash repeats the whole operation.
func (n *Node) writeInitialFSMSnapshot(snapshots *snapshotStore, transport raft.Transport) error {
	if term, err := n.logStore.GetUint64([]byte(currentTermKey)); err != nil || term > 0 {
		return err
	}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, restoredClusterSnapshotIndex, 1, n.initialConfiguration(transport), 1, transport)
	if err != nil {
		return err
	}
	if _, err := sink.Write(n.cfg.InitialFSMSnapshot); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	return n.logStore.SetUint64([]byte(currentTermKey), restoredClusterInitialTerm)
}

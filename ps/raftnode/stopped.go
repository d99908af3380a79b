package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
)

// HasLog reports whether a data folder has a Raft log.
func HasLog(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, rundir.Raft))
	return err == nil && len(entries) > 0
}

// Stopped is the log of a node that is not running.
type Stopped struct {
	Members []Member
	// The last entry of the log. Of several logs, the one with the highest term has
	// everything that the cluster decided; among those, the one with the highest index.
	Term, Index uint64

	store *logStore
}

// OpenStopped opens the log in a data folder. The caller closes it.
func OpenStopped(dir string) (n *Stopped, err error) {
	n = new(Stopped)
	logger := newHCLog(zap.NewNop())
	if n.store, err = openLog(filepath.Join(dir, rundir.Raft), logger, func(error) {}); err != nil {
		return nil, damaged(dir, err)
	}
	if err = n.read(dir, logger); err != nil {
		return nil, errors.Join(err, n.store.Close())
	}
	return n, nil
}

// Close releases the folder.
func (n *Stopped) Close() error { return n.store.Close() }

// read finds the last entry and the newest members. If the log begins after the entry with
// the members, a snapshot has them.
func (n *Stopped) read(dir string, logger *hcLog) error {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, logger)
	if err != nil {
		return err
	}
	snapshots := &snapshotStore{files, dir, func(error) {}}
	if _, _, err := n.store.covers(snapshots); err != nil {
		return damaged(dir, err)
	}
	list, err := snapshots.List()
	if err != nil {
		return err
	}
	if len(list) > 0 {
		n.Index, n.Term = list[0].Index, list[0].Term
		n.take(list[0].Configuration)
	}
	first, last, err := n.store.bounds()
	if err != nil {
		return err
	}
	for i := max(first, n.Index+1); i <= last; i++ {
		var e raft.Log
		if err := n.store.GetLog(i, &e); err != nil {
			return err
		}
		n.Index, n.Term = e.Index, e.Term
		if e.Type == raft.LogConfiguration {
			n.take(raft.DecodeConfiguration(e.Data))
		}
	}
	term, err := n.store.GetUint64([]byte(currentTerm))
	if err != nil {
		return err
	}
	if newcomer, err := n.store.GetUint64(newcomerKey); err != nil || newcomer == 1 || term == 0 || len(n.Members) == 0 {
		return errors.Join(fmt.Errorf("%s does not have all of the cluster's log: take the folder of a coordinator that voted", dir), err)
	}
	return nil
}

func (n *Stopped) take(c raft.Configuration) {
	n.Members = lists.Map(c.Servers, memberOf)
}

// Reset makes id the only member of its cluster, and appends a command.
func (n *Stopped) Reset(id string, command []byte) error {
	var self raft.Server
	for _, m := range n.Members {
		if m.ID == id {
			self = raft.Server{ID: raft.ServerID(m.ID), Address: m.logged(), Suffrage: raft.Voter}
		}
	}
	if self.ID == "" {
		return fmt.Errorf("coordinator %s was removed from its cluster: take the folder of one that voted", id)
	}
	term, err := n.store.GetUint64([]byte(currentTerm))
	if err != nil {
		return err
	}
	return n.store.StoreLogs([]*raft.Log{
		{Index: n.Index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})},
		{Index: n.Index + 2, Term: term, Type: raft.LogCommand, Data: command},
	})
}

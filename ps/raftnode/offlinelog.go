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

// HasLog reports whether the data folder dir contains a Raft log.
func HasLog(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, rundir.Raft))
	return err == nil && len(entries) > 0
}

// OfflineLog gives access to the Raft log of a node that is not running, for
// disaster recovery. Among the logs of several nodes, the one whose last entry
// has the highest term, and then the highest index, contains every entry that
// those nodes know to be committed. It is not safe for concurrent use.
type OfflineLog struct {
	Members []Member
	// LastLogTerm is the Raft term of the log's last entry.
	LastLogTerm uint64
	// LastLogIndex is the index of the Raft log's last entry.
	LastLogIndex uint64

	store *logStore
}

// OpenOfflineLog opens the Raft log in the data folder of a node that is not
// running. The caller must close the result.
func OpenOfflineLog(dir string) (l *OfflineLog, err error) {
	l = new(OfflineLog)
	logger := newHCLogAdapter(zap.NewNop())
	if l.store, err = openLog(filepath.Join(dir, rundir.Raft), logger, func(error) {}); err != nil {
		return nil, withRecoveryAdvice(dir, err)
	}
	if err = l.loadLastEntryAndMembers(dir, logger); err != nil {
		return nil, errors.Join(err, l.store.Close())
	}
	return l, nil
}

// Close closes the Raft log, so that another process can open the data folder.
func (l *OfflineLog) Close() error { return l.store.Close() }

// loadLastEntryAndMembers reads the index and term of the last log entry, and
// the latest Raft configuration. If the configuration entry has been compacted
// away, the newest snapshot supplies the configuration. The method returns an
// error if the node had not finished joining its cluster, because the log may
// then be incomplete.
func (l *OfflineLog) loadLastEntryAndMembers(dir string, logger *hclogAdapter) error {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, logger)
	if err != nil {
		return err
	}
	snapshots := &snapshotStore{files, dir, func(error) {}}
	if _, _, err := l.store.checkNoGapAfterSnapshot(snapshots); err != nil {
		return withRecoveryAdvice(dir, err)
	}
	list, err := snapshots.List()
	if err != nil {
		return err
	}
	if len(list) > 0 {
		l.LastLogIndex, l.LastLogTerm = list[0].Index, list[0].Term
		l.setMembers(list[0].Configuration)
	}
	first, last, err := l.store.indexRange()
	if err != nil {
		return err
	}
	for i := max(first, l.LastLogIndex+1); i <= last; i++ {
		var e raft.Log
		if err := l.store.GetLog(i, &e); err != nil {
			return err
		}
		l.LastLogIndex, l.LastLogTerm = e.Index, e.Term
		if e.Type == raft.LogConfiguration {
			l.setMembers(raft.DecodeConfiguration(e.Data))
		}
	}
	term, err := l.store.GetUint64([]byte(currentTermKey))
	if err != nil {
		return err
	}
	joiningFlag, err := l.store.GetUint64(joiningFlagKey)
	mayLackEntries := joiningFlag == 1 || term == 0 || len(l.Members) == 0
	if err != nil || mayLackEntries {
		return errors.Join(fmt.Errorf("%s does not have all of the cluster's log: take the folder of a coordinator that voted", dir), err)
	}
	return nil
}

func (l *OfflineLog) setMembers(c raft.Configuration) {
	l.Members = lists.Map(c.Servers, memberFromServer)
}

// ForceSingleMemberCluster appends two entries to the offline Raft log: a configuration in which
// the member id is the only voter, and then command. The node can then restart
// as a single-node cluster.
func (l *OfflineLog) ForceSingleMemberCluster(id string, command []byte) error {
	var self raft.Server
	for _, m := range l.Members {
		if m.ID == id {
			self = raft.Server{ID: raft.ServerID(m.ID), Address: m.serverAddress(), Suffrage: raft.Voter}
		}
	}
	if self.ID == "" {
		return fmt.Errorf("coordinator %s was removed from its cluster: take the folder of one that voted", id)
	}
	term, err := l.store.GetUint64([]byte(currentTermKey))
	if err != nil {
		return err
	}
	return l.store.StoreLogs([]*raft.Log{
		{Index: l.LastLogIndex + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})},
		{Index: l.LastLogIndex + 2, Term: term, Type: raft.LogCommand, Data: command},
	})
}

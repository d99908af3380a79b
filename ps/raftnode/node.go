package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// Config says how a node takes part in its group.
type Config struct {
	// Members are the voters that a group begins with, this node among them. Once the
	// log has begun, it lists the members; a member is then also looked for at its
	// address here.
	Members []Member
	// Announces says that the members tell each other their present addresses: see Announced.
	Announces bool
	// Belongs says that this node's group exists, so that an empty log must not begin one.
	Belongs bool
	// Seed is the snapshot of the FSM that a new group begins with; nil means an empty FSM.
	Seed []byte
	// Listener takes the connections of other nodes. Nil means that this node is alone,
	// and that it opens no socket.
	Listener net.Listener
	// Election is how long a follower waits for a leader before it stands for election.
	// 0 means 500 ms, or 50 ms for a node without Listener.
	Election time.Duration
	// Keys, if not nil, turns TLS on and admits only coordinators.
	Keys *keys.Ring
}

// Host is what a node needs of the process that it runs in.
type Host struct {
	ID  string
	Dir string // the log and the snapshots are in this folder
	FSM raft.FSM
	Log *zap.Logger
	// Failed is told of the first write that fails. It must not block.
	Failed func(error)
	// Cluster identifies the cluster, "" while that is not known.
	Cluster func() string
	// Identify asks the coordinator at a gRPC address for its id and its cluster. Nil
	// means that members are only where the log has them.
	Identify func(ctx context.Context, address string) (id, cluster string, err error)
}

// walSegmentBytes is the size of the files that raft-wal preallocates. Entries are under
// 4 kB, so its default of 64 MB would be a waste.
const walSegmentBytes = 1 << 20

// ErrNotLeader says that another replica leads.
var ErrNotLeader = errors.New("this replica does not lead")

// Node is a Raft node with its storage and transport.
type Node struct {
	cfg             Config
	env             Host
	raft            *raft.Raft
	store           *logStore
	snapshots       *snapshotStore
	transportCloser interface{ Close() error }
	peerTransport   raft.Transport // reaches the others; nil for a single node
	rpcFilter       *rpcFilter     // nil for a single node
	joinGate        *joinGate      // nil for a node that may vote from the start
	addressBook     *addressBook

	snapshotIndexAtOpen, lastLogIndexAtOpen uint64 // the last entries of the snapshot and of the log that it started with

	reloadMu sync.Mutex // held while Raft's settings change

	mu              sync.Mutex
	closing         bool           // nothing more is asked of Raft
	pendingRequests sync.WaitGroup // requests that Raft has not answered yet
}

// Open opens the log and joins the group. With an empty log a single node begins its group, and
// any other is a newcomer. A damaged log is an error.
func Open(cfg Config, env Host) (*Node, error) {
	logger := newHCLogAdapter(env.Log.Named("raft"))
	wal := filepath.Join(env.Dir, rundir.Raft)
	if err := os.MkdirAll(wal, 0o755); err != nil {
		return nil, fmt.Errorf("folder of the Raft log: %w", err)
	}
	store, err := openLog(wal, logger, env.Failed)
	if err != nil {
		return nil, withRecoveryAdvice(env.Dir, fmt.Errorf("open the Raft log in %s: %w", wal, err))
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(env.Dir, 2, logger.Named("snapshot"))
	if err == nil {
		err = removeUnfinishedSnapshots(env.Dir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the Raft snapshots in %s: %w", env.Dir, err), store.Close())
	}
	snapshots := &snapshotStore{files, env.Dir, env.Failed}
	snapshotIndex, lastLogIndex, err := store.checkSnapshotCoverage(snapshots)
	if err != nil {
		return nil, errors.Join(withRecoveryAdvice(env.Dir, err), store.Close())
	}
	n := &Node{cfg: cfg, env: env, store: store, snapshots: snapshots, snapshotIndexAtOpen: snapshotIndex, lastLogIndexAtOpen: lastLogIndex}
	n.addressBook = newAddressBook(n.Self(), cfg, env)
	transport := n.openTransport(logger)
	if err := n.startRaft(transport, snapshots, logger); err != nil {
		return nil, errors.Join(fmt.Errorf("start Raft: %w", err), n.transportCloser.Close(), store.Close())
	}
	return n, nil
}

// startRaft starts Raft.
func (n *Node) startRaft(transport raft.Transport, snapshots *snapshotStore, logger *hclogAdapter) (err error) {
	started := make(chan struct{})
	go func() { // SetUint64 ends this goroutine if the disk does not take a term
		defer close(started)
		err = n.store.undoPartialBootstrap()
		if sender, hasPeers := transport.(peerTransport); err == nil && hasPeers {
			err = n.initJoinGate()
			n.rpcFilter = newRPCFilter(sender)
			transport = n.rpcFilter
		}
		if err == nil {
			err = n.bootstrap(snapshots, transport)
		}
		if err == nil {
			n.raft, err = raft.NewRaft(n.raftConfig(logger), n.env.FSM, n.store, n.store, snapshots, transport)
		}
	}()
	<-started
	if n.raft == nil && n.rpcFilter != nil {
		_ = n.rpcFilter.Close() // the failed start is the error
	}
	if err == nil && n.raft == nil {
		return n.store.firstWriteError()
	}
	return err
}

// withRecoveryAdvice says what to do about a log that is not as it was written.
func withRecoveryAdvice(dir string, err error) error {
	if platform.Full(err) {
		return fmt.Errorf("%w; free the disk, and start this coordinator again", err)
	}
	return fmt.Errorf("%w; if another process has it, stop that one; if the disk is damaged, remove the data folder %s and start again: "+
		"this coordinator then copies everything from the others; one that runs alone needs a backup or a copy of the folder", err, dir)
}

func (n *Node) electionTimeout() time.Duration {
	if n.cfg.Listener == nil {
		return cmp.Or(n.cfg.Election, 50*time.Millisecond)
	}
	return cmp.Or(n.cfg.Election, 500*time.Millisecond)
}

func (n *Node) raftConfig(logger *hclogAdapter) *raft.Config {
	c, election := raft.DefaultConfig(), n.electionTimeout()
	c.LocalID = raft.ServerID(n.env.ID)
	// A leader may miss the others for as long as they may miss it. With a shorter lease, one
	// on a busy host steps down again and again, though all the others would follow it.
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = election, election, election
	if n.joinGate != nil {
		c.HeartbeatTimeout, c.ElectionTimeout = disabledElectionTimeout, disabledElectionTimeout
	}
	c.CommitTimeout = 20 * time.Millisecond
	c.SnapshotInterval, c.SnapshotThreshold = snapshotCheckInterval, minEntriesPerSnapshot
	c.Logger = logger
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // the owner of a removed node stops it
	return c
}

// reloadConfig changes Raft's settings.
func (n *Node) reloadConfig(change func(*raft.ReloadableConfig)) error {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	c := n.raft.ReloadableConfig()
	change(&c)
	return n.raft.ReloadConfig(c)
}

// bootstrap writes the seed, or begins the group of a single node.
func (n *Node) bootstrap(snapshots *snapshotStore, transport raft.Transport) error {
	if n.cfg.Seed != nil {
		return n.writeSeedSnapshot(snapshots, transport)
	}
	if !n.Alone() || !n.wasEmptyAtOpen() {
		return nil
	}
	if n.cfg.Belongs {
		return fmt.Errorf("data folder %s has files of a cluster, but not its log: start this coordinator with --peers or --join to copy the log from others, "+
			"or restore a backup into an empty folder; a new cluster needs an empty folder too", n.env.Dir)
	}
	boot := raft.DefaultConfig()
	boot.LocalID = raft.ServerID(n.env.ID)
	boot.Logger = newHCLogAdapter(zap.NewNop())
	if err := raft.BootstrapCluster(boot, n.store, n.store, snapshots, transport, n.initialConfiguration(transport)); err != nil {
		return fmt.Errorf("begin the Raft group: %w", err)
	}
	return nil
}

func (n *Node) initialConfiguration(transport raft.Transport) raft.Configuration {
	var group raft.Configuration
	for _, m := range n.cfg.Members {
		address := m.serverAddress()
		if m.ID == n.env.ID {
			address = transport.LocalAddr()
		}
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(m.ID), Address: address})
	}
	return group
}

// Alone reports whether this node has no address where others could reach it.
func (n *Node) Alone() bool { return n.peerTransport == nil }

// Applied is the index of the last entry that the FSM has applied.
func (n *Node) Applied() uint64 { return n.raft.AppliedIndex() }

// Committed is the index of the last entry that this node knows to be committed.
func (n *Node) Committed() uint64 { return n.raft.CommitIndex() }

// Term is the current term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// Replays reports whether the log had commands when it was opened that the FSM has still
// to apply after the given entry. A leader replaces entries that were not committed.
func (n *Node) Replays(applied uint64) bool {
	for i := max(applied, n.snapshotIndexAtOpen) + 1; i <= min(n.lastLogIndexAtOpen, n.raft.LastIndex()); i++ {
		var e raft.Log
		if err := n.store.GetLog(i, &e); err == nil && e.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// Snapshot writes a snapshot of the FSM, unless the newest one has all of its state.
func (n *Node) Snapshot() error {
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// Close leaves the group immediately, without handing leadership over.
func (n *Node) Close() error {
	n.Rest(false) // Raft waits for its calls
	n.drainRequests()
	return errors.Join(n.raft.Shutdown().Error(), n.transportCloser.Close(), n.store.Close())
}

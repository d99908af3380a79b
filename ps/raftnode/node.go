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

// Config holds the settings with which a node takes part in its Raft group.
type Config struct {
	// InitialMembers lists the voters of a new Raft group, including this node. Once
	// the Raft log exists, the log's configuration defines the members, and
	// this list only supplies further addresses at which to look for them.
	InitialMembers []Member
	// MembersAnnounceAddresses is true if the members of the Raft group tell each other their
	// current addresses. The node's owner passes such addresses to
	// Node.RecordAnnouncedAddress.
	MembersAnnounceAddresses bool
	// ClusterExists is true if this node's Raft group is known to exist already. A
	// node with an empty log must then not bootstrap a new group.
	ClusterExists bool
	// InitialFSMSnapshot is the FSM snapshot with which a new Raft group starts, such as a
	// restored backup. Nil means that the group starts with an empty FSM.
	InitialFSMSnapshot []byte
	// Listener accepts Raft connections from other nodes. If Listener is nil,
	// the node runs as a single-node group and opens no socket.
	Listener net.Listener
	// ElectionTimeout is Raft's election timeout: how long a follower waits to hear
	// from a leader before it becomes a candidate. Zero means 500 ms, or 50 ms
	// for a node without a Listener.
	ElectionTimeout time.Duration
	// TLSKeyRing holds the TLS keys for Raft connections. If TLSKeyRing is set, the node
	// accepts only peers with a coordinator's certificate. Nil means plain TCP.
	TLSKeyRing *keys.Ring
}

// Environment holds the identity, folder, FSM and callbacks that the surrounding
// process gives to its Raft node.
type Environment struct {
	NodeID string
	// DataDir is the data folder, which holds the Raft log and the snapshots.
	DataDir string
	FSM     raft.FSM
	Logger  *zap.Logger
	// OnWriteFailure is called when a write to the Raft log or to a snapshot fails. The
	// callback must not block.
	OnWriteFailure func(error)
	// ClusterID returns the ID of this node's cluster, or "" while the node has
	// not learned that ID.
	ClusterID func() string
	// IdentifyPeer asks the coordinator at a gRPC address for its node ID and its
	// cluster ID. If this callback is nil, the node dials members only at the
	// addresses in Raft's configuration.
	IdentifyPeer func(ctx context.Context, address string) (id, cluster string, err error)
}

// walSegmentBytes is the size of the segment files that raft-wal preallocates.
// Typical log entries are under 4 kB, so raft-wal's default of 64 MB would
// waste disk space.
const walSegmentBytes = 1 << 20

// ErrNotLeader is returned for a request that only the Raft leader can serve,
// if this node is not the leader or loses leadership during the request.
var ErrNotLeader = errors.New("this replica does not lead")

// A Node is a running Raft node with its log, snapshots and transport. Its
// methods are safe for concurrent use. Open sets all fields above dialedConns, and
// they do not change afterwards.
type Node struct {
	cfg             Config
	env             Environment
	raft            *raft.Raft
	logStore        *logStore
	snapshots       *snapshotStore
	transportCloser interface{ Close() error }
	// peerTransport sends RPCs to other nodes. It is nil in a single-node group
	// without a listener.
	peerTransport raft.Transport
	// rpcFilter rejects incoming RPCs that Raft must not see. It is nil in a
	// single-node group without a listener.
	rpcFilter *rpcFilter
	// joinGate restricts the RPCs that a node answers after it has started
	// without a log. It is nil if the node may vote from the start.
	joinGate    *joinGate
	addressBook *addressBook

	// snapshotIndexAtOpen is the last log index in the newest readable snapshot
	// when the node was opened, or 0 if there was no snapshot.
	snapshotIndexAtOpen uint64
	// lastLogIndexAtOpen is the index of the last entry in the Raft log when
	// the node was opened, or 0 if the log was empty.
	lastLogIndexAtOpen uint64

	// dialedConns has the open connections of this node's outgoing RPCs.
	dialedConns connSet
	replication replicationProgress

	// reloadMu serialises the read-modify-write updates of Raft's reloadable
	// configuration.
	reloadMu sync.Mutex

	mu sync.Mutex
	// isClosing is set when the node begins to shut down. From then on the node
	// submits no new requests to Raft. mu guards this field.
	isClosing bool
	// pendingRequests counts the requests whose Raft futures have not completed
	// yet. Close waits for those requests.
	pendingRequests sync.WaitGroup
}

// Open opens the Raft log in the data folder and starts the node. If the log is
// empty, a node without a listener bootstraps a single-node group, and any
// other node starts as a joining replica, which may not vote yet. Open returns
// an error if the log is corrupt.
func Open(cfg Config, env Environment) (*Node, error) {
	logger := newHCLogAdapter(env.Logger.Named("raft"))
	wal := filepath.Join(env.DataDir, rundir.Raft)
	if err := os.MkdirAll(wal, 0o755); err != nil {
		return nil, fmt.Errorf("folder of the Raft log: %w", err)
	}
	store, err := openLog(wal, logger, env.OnWriteFailure)
	if err != nil {
		return nil, withRecoveryAdvice(env.DataDir, fmt.Errorf("open the Raft log in %s: %w", wal, err))
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(env.DataDir, 2, logger.Named("snapshot"))
	if err == nil {
		err = removeUnfinishedSnapshots(env.DataDir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the Raft snapshots in %s: %w", env.DataDir, err), store.Close())
	}
	snapshots := &snapshotStore{files, env.DataDir, env.OnWriteFailure}
	snapshotIndex, lastLogIndex, err := store.checkNoGapAfterSnapshot(snapshots)
	if err != nil {
		return nil, errors.Join(withRecoveryAdvice(env.DataDir, err), store.Close())
	}
	n := &Node{cfg: cfg, env: env, logStore: store, snapshots: snapshots, snapshotIndexAtOpen: snapshotIndex, lastLogIndexAtOpen: lastLogIndex}
	n.replication.byFollower = map[raft.ServerID]*followerProgress{}
	n.addressBook = newAddressBook(n.Self(), cfg, env)
	transport := n.openTransport(logger)
	if err := n.startRaft(transport, snapshots, logger); err != nil {
		return nil, errors.Join(fmt.Errorf("start Raft: %w", err), n.transportCloser.Close(), store.Close())
	}
	return n, nil
}

// startRaft decides whether the node starts as a joining replica, bootstraps a
// new group if necessary, and starts hashicorp/raft.
func (n *Node) startRaft(transport raft.Transport, snapshots *snapshotStore, logger *hclogAdapter) (err error) {
	started := make(chan struct{})
	// Raft starts in its own goroutine, because logStore.SetUint64 calls
	// runtime.Goexit if it cannot write the current term to disk.
	go func() {
		defer close(started)
		err = n.logStore.undoPartialBootstrap()
		if sender, hasPeers := transport.(peerTransport); err == nil && hasPeers {
			err = n.initJoinGate()
			n.rpcFilter = newRPCFilter(sender)
			transport = n.rpcFilter
		}
		if err == nil {
			err = n.bootstrap(snapshots, transport)
		}
		if err == nil {
			n.raft, err = raft.NewRaft(n.raftConfig(logger), n.env.FSM, n.logStore, n.logStore, snapshots, transport)
		}
	}()
	<-started
	if n.raft == nil && n.rpcFilter != nil {
		// Ignore an error from Close, because the caller needs the error that
		// prevented Raft from starting.
		_ = n.rpcFilter.Close()
	}
	if err == nil && n.raft == nil {
		return n.logStore.firstWriteError()
	}
	return err
}

// withRecoveryAdvice extends an error from opening the Raft log with advice for
// the operator, which depends on whether the file system is the cause.
func withRecoveryAdvice(dir string, err error) error {
	switch {
	case platform.Full(err):
		return fmt.Errorf("%w; free the disk, and start this coordinator again", err)
	case errors.As(err, new(platform.SyncError)): // it has its own remedy
		return err
	case platform.SyncRefused(err): // bbolt returns the bare error number of either call
		return fmt.Errorf("%w: the file system refuses a call that the Raft log needs (fsync or mmap): use a folder on a local disk", err)
	}
	return fmt.Errorf("%w; if another process has it, stop that one; if the disk is damaged, remove the data folder %s and start again: "+
		"this coordinator then copies everything from the others; one that runs alone needs a backup or a copy of the folder", err, dir)
}

func (n *Node) electionTimeout() time.Duration {
	if n.cfg.Listener == nil {
		return cmp.Or(n.cfg.ElectionTimeout, 50*time.Millisecond)
	}
	return cmp.Or(n.cfg.ElectionTimeout, 500*time.Millisecond)
}

func (n *Node) raftConfig(logger *hclogAdapter) *raft.Config {
	c, election := raft.DefaultConfig(), n.electionTimeout()
	c.LocalID = raft.ServerID(n.env.NodeID)
	// The leader lease is as long as the followers' election timeout. With a
	// shorter lease, a leader on a busy host would step down repeatedly,
	// although all followers still accept that leader.
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = election, election, election
	if n.joinGate != nil {
		c.HeartbeatTimeout, c.ElectionTimeout = disabledElectionTimeout, disabledElectionTimeout
	}
	c.CommitTimeout = 20 * time.Millisecond
	c.SnapshotInterval, c.SnapshotThreshold = snapshotCheckInterval, minEntriesPerSnapshot
	c.Logger = logger
	c.NoLegacyTelemetry = true
	// Raft keeps running after this node is removed from the configuration.
	// The replica that owns the node shuts it down.
	c.ShutdownOnRemove = false
	return c
}

// reloadConfig applies change to a copy of Raft's reloadable configuration, and
// installs the result in the running node.
func (n *Node) reloadConfig(change func(*raft.ReloadableConfig)) error {
	n.reloadMu.Lock()
	defer n.reloadMu.Unlock()
	c := n.raft.ReloadableConfig()
	change(&c)
	return n.raft.ReloadConfig(c)
}

// bootstrap initialises the storage of a new Raft group before Raft starts. It
// writes the seed snapshot if the configuration has one. Otherwise it
// bootstraps only a node that has no listener and an empty log.
func (n *Node) bootstrap(snapshots *snapshotStore, transport raft.Transport) error {
	if n.cfg.InitialFSMSnapshot != nil {
		return n.writeInitialFSMSnapshot(snapshots, transport)
	}
	if !n.IsStandalone() || !n.wasEmptyAtOpen() {
		return nil
	}
	if n.cfg.ClusterExists {
		return fmt.Errorf("data folder %s has files of a cluster, but not its log: start this coordinator with --peers or --join to copy the log from others, "+
			"or restore a backup into an empty folder; a new cluster needs an empty folder too", n.env.DataDir)
	}
	boot := raft.DefaultConfig()
	boot.LocalID = raft.ServerID(n.env.NodeID)
	boot.Logger = newHCLogAdapter(zap.NewNop())
	if err := raft.BootstrapCluster(boot, n.logStore, n.logStore, snapshots, transport, n.initialConfiguration(transport)); err != nil {
		return fmt.Errorf("begin the Raft group: %w", err)
	}
	return nil
}

func (n *Node) initialConfiguration(transport raft.Transport) raft.Configuration {
	var group raft.Configuration
	for _, m := range n.cfg.InitialMembers {
		address := m.serverAddress()
		if m.ID == n.env.NodeID {
			address = transport.LocalAddr()
		}
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(m.ID), Address: address})
	}
	return group
}

// IsStandalone reports whether this node runs without a network listener, so that no
// other Raft node can reach it.
func (n *Node) IsStandalone() bool { return n.peerTransport == nil }

// AppliedIndex returns the index of the last log entry that Raft has applied to the
// FSM.
func (n *Node) AppliedIndex() uint64 { return n.raft.AppliedIndex() }

// CommitIndex returns the index of the last log entry that this node knows to be
// committed.
func (n *Node) CommitIndex() uint64 { return n.raft.CommitIndex() }

// Term returns this node's current Raft term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// HasUnreplayedCommands reports whether the FSM, which has applied the log up to
// appliedIndex, has yet to replay commands that were in the log when the node was
// opened. Uncommitted entries that a new leader has truncated since then do not
// count.
func (n *Node) HasUnreplayedCommands(appliedIndex uint64) bool {
	for i := max(appliedIndex, n.snapshotIndexAtOpen) + 1; i <= min(n.lastLogIndexAtOpen, n.raft.LastIndex()); i++ {
		var e raft.Log
		if err := n.logStore.GetLog(i, &e); err == nil && e.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// Snapshot makes Raft write a snapshot of the FSM. It does nothing if the
// newest snapshot is up to date.
func (n *Node) Snapshot() error {
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// Close shuts the Raft node down and closes its transport and log. A leader
// does not transfer leadership first.
func (n *Node) Close() error {
	// End quiescence first, because Raft's shutdown waits for the RPCs that
	// quiescence delays.
	n.SetIdle(false)
	n.drainRequests()
	// Raft's shutdown also waits for running RPCs, which may take minutes on a
	// slow link.
	n.dialedConns.closeAll()
	return errors.Join(n.raft.Shutdown().Error(), n.transportCloser.Close(), n.logStore.Close())
}

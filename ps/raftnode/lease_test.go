package raftnode

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// slowTransport is the transport of a replica whose host is busy with other work: it sees an answer
// some time after that has arrived.
type slowTransport struct {
	*raft.InmemTransport
	by time.Duration
}

func (s slowTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	defer time.Sleep(s.by)
	return s.InmemTransport.AppendEntries(id, to, args, answer)
}

func (slowTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// slowDisk takes some time to store a term or a vote.
type slowDisk struct {
	raft.StableStore
	write time.Duration
}

func (s slowDisk) Set(key, value []byte) error {
	time.Sleep(s.write)
	return s.StableStore.Set(key, value)
}

func (s slowDisk) SetUint64(key []byte, value uint64) error {
	time.Sleep(s.write)
	return s.StableStore.SetUint64(key, value)
}

// slowNodes starts three nodes with the product's settings.
func slowNodes(t *testing.T, by, write time.Duration) (nodes []*Node) {
	var group raft.Configuration
	var transports []slowTransport
	for i := range 3 {
		address, transport := raft.NewInmemTransportWithTimeout("", 10*time.Second)
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("r", i+1)), Address: address})
		transports = append(transports, slowTransport{transport, by})
	}
	for i, s := range group.Servers {
		for _, to := range transports {
			transports[i].Connect(to.LocalAddr(), to.InmemTransport)
		}
		n := &Node{logStore: new(logStore), cfg: Config{Listener: noListener{}}, env: Environment{NodeID: string(s.ID), Logger: zap.NewNop()}, addressBook: &addressBook{}}
		settings := n.raftConfig(newHCLogAdapter(zap.NewNop()))
		store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		err := raft.BootstrapCluster(settings, store, store, snapshots, transports[i], group)
		if err == nil {
			n.raft, err = raft.NewRaft(settings, &commandListFSM{}, store, slowDisk{store, write}, snapshots, transports[i])
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := n.raft.Shutdown().Error(); err != nil {
				t.Error(err)
			}
		})
		nodes = append(nodes, n)
	}
	return nodes
}

// TestBusyLeaderStays: a leader that sees each answer late, but within an election timeout,
// stays the leader. Each change of leader would cost a job the time in which the new one
// asks the others what they hold.
func TestBusyLeaderStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := slowNodes(t, 350*time.Millisecond, 0)
		time.Sleep(10 * time.Second) // until the votes no longer split
		term := nodes[0].Term()
		time.Sleep(10 * time.Minute)
		if now := nodes[0].Term(); now != term {
			t.Errorf("%d elections in 10 minutes", now-term)
		}
	})
}

// TestSlowVotersElect: a voter writes three times, which takes longer than a first election.
func TestSlowVotersElect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := slowNodes(t, 0, 600*time.Millisecond)
		ctx, elected := context.WithTimeout(t.Context(), time.Minute)
		defer elected()
		var all sync.WaitGroup
		for _, n := range nodes {
			all.Go(func() {
				n.WatchLeadership(ctx, func() {}, func(r LeadershipState) {
					if r.IsLeader {
						elected()
					}
				})
			})
		}
		if all.Wait(); ctx.Err() != context.Canceled {
			t.Errorf("no leader in %d terms", nodes[0].Term())
		}
	})
}

// noListener stands for the listener of a replica that has others.
type noListener struct{ net.Listener }

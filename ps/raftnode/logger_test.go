package raftnode

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestRaftRepeatsLittle: what Raft says at each of a thousand attempts to reach a member
// is one line, and other messages are not lost by it.
func TestRaftRepeatsLittle(t *testing.T) {
	core, seen := observer.New(zap.InfoLevel)
	l := newHCLogAdapter(zap.New(core)).Named("raft")
	for range 1000 {
		l.Error("failed to heartbeat to", "peer", "h:1")
		l.Error("failed to decode incoming command", "error", "use of closed network connection")
		l.Warn("failed to contact", "server-id", "c")
	}
	l.With("peer", "g:1").Error("failed to install snapshot")
	var said []string
	for _, e := range seen.All() {
		said = append(said, e.Message)
	}
	if len(said) != 3 || said[2] != "failed to install snapshot" {
		t.Errorf("the log has %q", said)
	}
}

func TestRaftUsesOurFieldNames(t *testing.T) {
	core, seen := observer.New(zap.InfoLevel)
	newHCLogAdapter(zap.New(core)).Warn("failed to contact", "server-id", raft.ServerID("c"), "peer", raft.ServerAddress("h:1"), "term", uint64(3), "time", "1s")
	if got, want := fmt.Sprint(seen.All()[0].ContextMap()), "map[address:h:1 detail:map[time:1s] peer:c term:3]"; got != want {
		t.Errorf("fields %s, want %s", got, want)
	}
}

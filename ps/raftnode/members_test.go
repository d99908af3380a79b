package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestAddressesGoThroughRaft(t *testing.T) {
	for _, m := range []Member{{"a", "10.0.0.1:7070", "10.0.0.1:7071", true}, {"b", "name:7070", "[::1]:7071", true}, {"c", "in-process", "", true}} {
		if got := memberFromServer(raft.Server{ID: raft.ServerID(m.ID), Address: m.serverAddress()}); got != m {
			t.Errorf("%v comes back as %v", m, got)
		}
	}
	old := memberFromServer(raft.Server{ID: "a", Address: "10.0.0.1:7071", Suffrage: raft.Nonvoter})
	if old != (Member{ID: "a", RaftAddress: "10.0.0.1:7071"}) {
		t.Errorf("an address without gRPC's is read as %v", old)
	}
}

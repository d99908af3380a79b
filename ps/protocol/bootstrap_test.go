package protocol

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/state"
)

const (
	emptyLog = api.LogState_LOG_STATE_EMPTY
	founded  = api.LogState_LOG_STATE_FOUNDED
	partLog  = api.LogState_LOG_STATE_PARTIAL
	wholeLog = api.LogState_LOG_STATE_WHOLE
)

func peersWith(answers ...*api.HeldResponse) (peers []PolledPeer) {
	for i, h := range answers {
		id := string(rune('b' + i))
		if h != nil {
			h.Replica = id
		}
		peers = append(peers, PolledPeer{ID: id, Address: id + ":7070", Status: h})
	}
	return peers
}

func TestWhoFounds(t *testing.T) {
	type held = api.HeldResponse
	for name, c := range map[string]struct {
		uid     string // of its backup
		own     api.LogState
		answers []*held
		waits   string // "" if it founds
	}{
		"alone":                         {"", emptyLog, nil, ""},
		"all are empty":                 {"", emptyLog, []*held{{LogState: emptyLog}, {LogState: emptyLog}}, ""},
		"others have just founded":      {"", emptyLog, []*held{{LogState: founded}, {LogState: founded}}, ""},
		"one is away":                   {"", emptyLog, []*held{{LogState: emptyLog}, nil}, "waits for c at c:7070"},
		"one has voted":                 {"", emptyLog, []*held{{LogState: wholeLog}, nil}, "start c at c:7070"},
		"one has a cluster's folder":    {"", emptyLog, []*held{{LogState: partLog}}, "cluster recover"},
		"it has a cluster's folder":     {"", partLog, []*held{{LogState: emptyLog}}, "restore a backup"},
		"the same, and no peers":        {"", partLog, nil, "--join"},
		"one has another backup":        {"u", emptyLog, []*held{{LogState: emptyLog, Uid: "u"}, {LogState: emptyLog, Uid: "v"}}, ""},
		"it has another backup":         {"u", emptyLog, []*held{{LogState: emptyLog, Uid: "v"}, {LogState: founded, Uid: "v"}}, "the same file"},
		"its backup was restored again": {"u", emptyLog, []*held{{LogState: wholeLog, Uid: "u"}, {LogState: founded, Uid: "u"}}, "for a leader"},
	} {
		a := BootstrapDecider{Self: "a", ClusterUID: c.uid}
		if d := a.Decide(MinUptimeBeforeBootstrap-1, c.own, peersWith(c.answers...)); d.Action != BootstrapWait {
			t.Errorf("%s: it does not listen first", name)
		}
		d := a.Decide(MinUptimeBeforeBootstrap, c.own, peersWith(c.answers...))
		if (d.Action == BootstrapNewCluster) != (c.waits == "") || !strings.Contains(d.WaitReason, c.waits) {
			t.Errorf("%s: course %d, %q", name, d.Action, d.WaitReason)
		}
	}
}

func TestFoundersWaitForEachOther(t *testing.T) {
	a, done := BootstrapDecider{Self: "a"}, &api.HeldResponse{LogState: founded}
	for _, slow := range []*api.HeldResponse{nil, {LogState: emptyLog}} {
		if a.MayCampaign(0, peersWith(done, slow)) || !a.MayCampaign(maxCampaignDelay, peersWith(done, slow)) {
			t.Errorf("it does not wait for %v, or for ever", slow)
		}
		if !a.MayCampaign(0, peersWith(&api.HeldResponse{LogState: wholeLog}, slow)) || !a.MayCampaign(0, peersWith(done)) {
			t.Error("it waits after an election, or for nobody")
		}
	}
}

func TestWayBackIntoACluster(t *testing.T) {
	type round struct {
		term     uint64
		record   *api.Member
		verified bool
		want     BootstrapAction
	}
	voter, joining := &api.Member{Id: "a", Voter: true}, &api.Member{Id: "a"}
	for name, c := range map[string]struct {
		leader api.LogState
		uid    string
		rounds []round
	}{
		"it was a voter":         {wholeLog, "", []round{{2, voter, true, BootstrapWait}, {2, joining, true, BootstrapConfirmLeader}, {2, joining, false, BootstrapConfirmLeader}, {2, joining, true, BootstrapFollow}}},
		"the leader changes":     {wholeLog, "u", []round{{2, joining, false, BootstrapConfirmLeader}, {3, joining, true, BootstrapConfirmLeader}, {3, joining, true, BootstrapFollow}}},
		"the change is undone":   {wholeLog, "", []round{{2, joining, false, BootstrapConfirmLeader}, {2, voter, true, BootstrapWait}, {2, joining, true, BootstrapConfirmLeader}}},
		"it was removed":         {wholeLog, "", []round{{2, nil, true, BootstrapWait}}},
		"another cluster's disk": {wholeLog, "v", []round{{2, joining, true, BootstrapWrongCluster}}},
	} {
		a := BootstrapDecider{Self: "a", ClusterUID: c.uid}
		for i, r := range c.rounds {
			h := &api.HeldResponse{Leader: "b", Uid: "u", LogState: c.leader, Term: r.term, Verified: r.verified}
			if r.record != nil {
				h.Members = []*api.Member{r.record}
			}
			if d := a.Decide(MinUptimeBeforeBootstrap, emptyLog, peersWith(h, nil)); d.Action != r.want {
				t.Errorf("%s: course %d in round %d, want %d", name, d.Action, i+1, r.want)
			}
		}
	}
}

// TestLostDisksCountNoMore: what a voter acknowledged before it lost its vote does not count once
// it has the vote again.
func TestLostDisksCountNoMore(t *testing.T) {
	m := &Machine{members: membership{selfID: "a", voters: []string{"a", "b", "c"}}}
	l := &leader{machine: m, acks: newReplicaAcks(&m.members, mutations{})}
	l.proposer = logProposer{job: &state.Job{}, members: &m.members, checkpointHashesByStep: map[uint64]map[string]string{4: {"a": "file", "c": "file"}}}
	l.acks.add(0, &api.Ack{Replica: "c", Received: 5})
	counts := func() (receipt, file bool) {
		l.membersChanged()
		return l.acks.gradientsHeldByQuorum(5) == 5, l.proposer.nextCheckpointRecord(&api.JobRecord{Committed: 5}) != nil
	}
	if receipt, file := counts(); !receipt || !file {
		t.Fatalf("a voter's receipt counts: %v, its file: %v", receipt, file)
	}
	m.members.voters, m.members.nonVoters = []string{"a", "b"}, []string{"c"}
	counts()
	m.members.voters, m.members.nonVoters = []string{"a", "b", "c"}, nil
	if receipt, file := counts(); receipt || file {
		t.Errorf("the lost receipt counts: %v, the lost file: %v", receipt, file)
	}
}

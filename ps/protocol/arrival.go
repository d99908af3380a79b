package protocol

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

// Bootstrap decides what a replica does that started without a log. It cannot tell the first
// start of a cluster from the loss of its disk, so it asks the others, poll after poll.
//
// It founds a cluster only if all known peers answer, and none has seen an election.
// Every vote or acknowledgement that it may have forgotten went to a replica that has
// seen one. A majority would not do: two lost disks of three look like a first start
// while the third replica is away.
//
// Otherwise it follows a leader once a committed configuration gives it no vote. A majority
// without it has that entry, so nothing that it promised before counts any more. It then gets
// its vote like any replica that joins (see Readiness).
type Bootstrap struct {
	Self       string
	Addresses  string // its addresses, as `cluster add` takes them
	ClusterUID string // of the cluster that its folder belongs to, "" if the folder does not say
	Restored   bool   // its folder has a backup, with which a new cluster begins

	rules   rules
	noVote  *api.HeldResponse // a leader's answer in the last poll, if it gave Self no vote
	removed *api.Member       // its record, after Replace
}

// PolledPeer is a coordinator that was asked in a poll.
type PolledPeer struct {
	ID      string // "" if only its address is known
	Address string
	Status  *api.HeldResponse // nil if it did not answer
}

// BootstrapAction is what to do after a poll.
type BootstrapAction int

const (
	BootstrapWait          BootstrapAction = iota // ask again later
	BootstrapNewCluster                           // begin a new cluster
	BootstrapConfirmLeader                        // ask again, and have the leader confirmed by a majority
	BootstrapFollow                               // take entries from Leader's term on, and vote only after Leader's applied entry
	BootstrapReplaceMember                        // have Leader remove and add Member: its release cannot take a vote away
	BootstrapWrongCluster                         // Leader leads another cluster than that of the folder
)

// BootstrapDecision is the result of a poll.
type BootstrapDecision struct {
	Action     BootstrapAction
	Leader     *api.HeldResponse
	Member     *api.Member // this replica, as Leader has or had it
	WaitReason string      // what it waits for, and what a user can do
}

// BootstrapListenTime is how long a replica runs before it may found a cluster. In that time it is called
// by the leader or the candidates of a cluster whose members it was not told.
const BootstrapListenTime = time.Second

// Decide takes the answers of a poll that began when the replica had been running for a time.
func (a *Bootstrap) Decide(running time.Duration, own api.LogState, peers []PolledPeer) BootstrapDecision {
	if a.rules.foundAtOnce {
		return BootstrapDecision{Action: BootstrapNewCluster}
	}
	before := a.noVote
	a.noVote = nil
	if leader := a.leader(peers); leader != nil {
		return a.withLeader(leader, before)
	}
	var silent, begun, foreign []string
	for _, p := range peers {
		switch {
		case p.Status == nil:
			silent = append(silent, strings.TrimPrefix(p.ID+" at "+p.Address, " at "))
		case a.hasBegun(p.Status):
			begun = append(begun, p.Status.Replica)
		case a.isForeign(p.Status):
			foreign = append(foreign, p.Status.Replica)
		}
	}
	switch {
	case own != api.LogState_LOG_STATE_EMPTY || len(begun) > 0:
		return BootstrapDecision{WaitReason: withoutLeader(silent, len(peers))}
	case len(silent) > 0 && (!a.rules.foundByMajority || 2*len(silent) > len(peers)):
		return BootstrapDecision{WaitReason: fmt.Sprintf("has no log, and waits for %s, which may have that of a cluster: start what is missing; "+
			"a new cluster begins once all coordinators in --peers answer", strings.Join(silent, ", "))}
	case 2*len(foreign) > len(peers):
		return BootstrapDecision{WaitReason: fmt.Sprintf("has another backup or other --peers than %s: restore the same file into a new folder on each, "+
			"and start them with the same --peers", strings.Join(foreign, ", "))}
	case running < BootstrapListenTime:
		return BootstrapDecision{WaitReason: "has no log, and listens for a cluster before it begins one"}
	}
	return BootstrapDecision{Action: BootstrapNewCluster}
}

func withoutLeader(silent []string, peers int) string {
	why, lost := "lacks the log of its cluster, and waits without a vote for a leader: ",
		"if those with a log can elect none, run `coordinator cluster recover` on the one with the newest, or restore a backup into empty folders"
	switch {
	case peers == 0:
		return why + "give --join with the address of another coordinator; if there is none, restore a backup into an empty folder"
	case len(silent) > 0:
		return why + "start " + strings.Join(silent, ", ") + "; " + lost
	}
	return why + lost
}

// leader returns the answer of the newest leader, or nil. One that lists this replica comes first,
// because the others may have been recovered into a cluster of their own.
func (a *Bootstrap) leader(peers []PolledPeer) (best *api.HeldResponse) {
	for _, p := range peers {
		h := p.Status
		if h == nil || h.Leader != h.Replica {
			continue
		}
		lists, listed := a.record(h) != nil, a.record(best) != nil
		if best == nil || lists && !listed || lists == listed && h.Term > best.Term {
			best = h
		}
	}
	return best
}

// withLeader needs two answers of one leader that give this replica no vote. The first may show
// a configuration that is not committed. The entry that confirms the second commits it.
func (a *Bootstrap) withLeader(leader, before *api.HeldResponse) BootstrapDecision {
	d := BootstrapDecision{Leader: leader, Member: a.record(leader)}
	switch {
	case a.isForeign(leader):
		d.Action, d.WaitReason = BootstrapWrongCluster, fmt.Sprintf("has the folder of another cluster than the leader %s: start it with an empty folder", leader.Replica)
	case d.Member == nil && a.removed != nil:
		d.Action, d.Member, d.WaitReason = BootstrapReplaceMember, a.removed, "has no log, and adds itself to the cluster again"
	case d.Member == nil:
		d.WaitReason = fmt.Sprintf("waits to be added: `coordinator cluster add %s=%s --addr %s`", a.Self, a.Addresses, leader.LeaderAddress)
	case d.Member.Voter:
		if leader.LogState == api.LogState_LOG_STATE_UNSPECIFIED {
			d.Action, a.removed = BootstrapReplaceMember, d.Member
		}
		d.WaitReason = fmt.Sprintf("has no log, and waits until the leader %s has taken its vote away; if %s is not its address, "+
			"give it another name, or remove and add it", leader.Replica, d.Member.Address)
	case leader.Verified && before.GetReplica() == leader.Replica && before.GetTerm() == leader.Term:
		d.Action = BootstrapFollow
	default:
		d.Action, a.noVote, a.removed = BootstrapConfirmLeader, leader, nil
		d.WaitReason = fmt.Sprintf("has no log, and waits until a majority has confirmed the leader %s", leader.Replica)
	}
	return d
}

// record returns this replica among the members of an answer, or nil.
func (a *Bootstrap) record(h *api.HeldResponse) *api.Member {
	return lists.Find(h.GetMembers(), func(m *api.Member) bool { return m.Id == a.Self })
}

func (a *Bootstrap) isForeign(h *api.HeldResponse) bool {
	return a.ClusterUID != "" && h.Uid != "" && h.Uid != a.ClusterUID
}

// hasBegun reports whether an answer may come from a cluster that has had an election. An earlier
// release shows only its term: 1 before the first election, or 2 with a backup, and 0 while it
// starts.
func (a *Bootstrap) hasBegun(h *api.HeldResponse) bool {
	switch h.LogState {
	case api.LogState_LOG_STATE_EMPTY, api.LogState_LOG_STATE_FOUNDED:
		return false
	case api.LogState_LOG_STATE_UNSPECIFIED:
		return !(h.Term == 1 && h.Uid == "" || h.Term == 2 && a.Restored && h.Uid == a.ClusterUID)
	}
	return true
}

// foundersLimit is how long a founder waits for the others.
const foundersLimit = 5 * time.Second

// MayCampaign reports whether a replica that founded a cluster some time ago may stand for election.
// It waits for peers that are about to do the same: after an election they would have to join
// without a vote.
func (a *Bootstrap) MayCampaign(founded time.Duration, peers []PolledPeer) bool {
	elected := slices.ContainsFunc(peers, func(p PolledPeer) bool { return p.Status.GetLogState() == api.LogState_LOG_STATE_WHOLE })
	return elected || founded >= foundersLimit || !slices.ContainsFunc(peers, func(p PolledPeer) bool {
		return p.Status == nil || p.Status.LogState == api.LogState_LOG_STATE_EMPTY && !a.isForeign(p.Status)
	})
}

// MayHaveLostLog reports whether an answer comes from a replica that must not have a vote, because it may
// lack entries that it has acknowledged. h is nil without an answer.
func MayHaveLostLog(h *api.HeldResponse) bool {
	return h.GetLogState() == api.LogState_LOG_STATE_EMPTY || h.GetLogState() == api.LogState_LOG_STATE_PARTIAL
}

package protocol

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

// BootstrapDecider decides what a replica does after it has started with an empty Raft
// log. The replica cannot tell the first start of a cluster from the loss of
// its own disk, so it polls its peers repeatedly, and passes the responses to
// Decide.
//
// The replica bootstraps a new cluster only if all known peers respond and none
// has seen an election. Any vote or acknowledgement that it may have forgotten
// went to a peer that has seen an election. A majority of responses would not
// be enough: two lost disks out of three look like a first start while the
// third replica is down.
//
// Otherwise the replica follows a leader, but only after a committed Raft
// configuration has made it a non-voter. A quorum without this replica has
// stored that configuration, so its forgotten promises no longer matter. It
// then regains its vote like any joining replica (see PromotionTarget).
type BootstrapDecider struct {
	// Self is this replica's Raft server ID.
	Self string
	// SelfAddresses are this replica's network addresses, in the form that the
	// command `cluster add` accepts.
	SelfAddresses string
	// ClusterUID identifies the cluster to which the replica's data directory
	// belongs. It is "" if the directory does not say.
	ClusterUID string

	mutations mutations
	// unconfirmedLeader is the leader's response in the previous poll, if that
	// response listed this replica as a non-voter. A second such response
	// confirms it.
	unconfirmedLeader *api.HeldResponse
}

// PolledPeer is another coordinator that a bootstrapping replica has asked for
// its status.
type PolledPeer struct {
	// ID is the peer's Raft server ID, or "" if only its address is known.
	ID      string
	Address string
	// Status is the peer's response to the poll, or nil if the peer did not
	// respond.
	Status *api.HeldResponse
}

// BootstrapAction is what a replica with an empty Raft log must do after it has
// polled its peers.
type BootstrapAction int

const (
	// BootstrapWait means that nothing is safe yet, so the replica polls its
	// peers again later.
	BootstrapWait BootstrapAction = iota
	// BootstrapNewCluster means that no peer has seen an election, so the
	// replica bootstraps a new Raft cluster.
	BootstrapNewCluster
	// BootstrapConfirmLeader means that the replica polls again, and asks the
	// leader to verify its leadership with a quorum.
	BootstrapConfirmLeader
	// BootstrapFollow means that the replica accepts Raft entries from the
	// leader's term on, and votes only after its log has reached the leader's
	// applied index.
	BootstrapFollow
	// BootstrapWrongCluster means that the leader belongs to another cluster
	// than this replica's data directory.
	BootstrapWrongCluster
)

// BootstrapDecision is what BootstrapDecider.Decide concludes from one poll of the
// peers.
type BootstrapDecision struct {
	Action BootstrapAction
	Leader *api.HeldResponse
	// WaitReason tells the operator what the starting replica is waiting for,
	// and how to resolve it.
	WaitReason string
}

// MinUptimeBeforeBootstrap is how long a replica with an empty log must have run
// before it may bootstrap a new cluster. If the replica is a member of an
// existing cluster whose peers it was not given, that cluster's leader or
// candidates contact it within this time.
const MinUptimeBeforeBootstrap = time.Second

// Decide chooses the replica's next action from one poll of its peers. uptime
// is how long the replica had been running when the poll began, and localLog is
// the state of its own Raft log.
func (b *BootstrapDecider) Decide(uptime time.Duration, localLog api.LogState, peers []PolledPeer) BootstrapDecision {
	if b.mutations.bootstrapUnconditionally {
		return BootstrapDecision{Action: BootstrapNewCluster}
	}
	before := b.unconfirmedLeader
	b.unconfirmedLeader = nil
	if leader := b.newestLeader(peers); leader != nil {
		return b.decideWithLeader(leader, before)
	}
	var silent, begun, foreign []string
	for _, p := range peers {
		switch {
		case p.Status == nil:
			silent = append(silent, strings.TrimPrefix(p.ID+" at "+p.Address, " at "))
		case mayHaveSeenElection(p.Status):
			begun = append(begun, p.Status.Replica)
		case b.isOtherCluster(p.Status):
			foreign = append(foreign, p.Status.Replica)
		}
	}
	switch {
	case localLog != api.LogState_LOG_STATE_EMPTY || len(begun) > 0:
		return BootstrapDecision{WaitReason: noLeaderWaitReason(silent, len(peers))}
	case len(silent) > 0 && (!b.mutations.bootstrapWithMajority || 2*len(silent) > len(peers)):
		return BootstrapDecision{WaitReason: fmt.Sprintf("has no log, and waits for %s, which may have that of a cluster: start what is missing; "+
			"a new cluster begins once all coordinators in --peers answer", strings.Join(silent, ", "))}
	case 2*len(foreign) > len(peers):
		return BootstrapDecision{WaitReason: fmt.Sprintf("has another backup or other --peers than %s: restore the same file into a new folder on each, "+
			"and start them with the same --peers", strings.Join(foreign, ", "))}
	case uptime < MinUptimeBeforeBootstrap:
		return BootstrapDecision{WaitReason: "has no log, and listens for a cluster before it begins one"}
	}
	return BootstrapDecision{Action: BootstrapNewCluster}
}

// noLeaderWaitReason advises the operator of a replica that has lost its Raft
// log and finds no leader. silent lists the peers that did not respond.
func noLeaderWaitReason(silent []string, peerCount int) string {
	why, lost := "lacks the log of its cluster, and waits without a vote for a leader: ",
		"if those with a log can elect none, run `coordinator cluster recover` on the one with the newest, or restore a backup into empty folders"
	switch {
	case peerCount == 0:
		return why + "give --join with the address of another coordinator; if there is none, restore a backup into an empty folder"
	case len(silent) > 0:
		return why + "start " + strings.Join(silent, ", ") + "; " + lost
	}
	return why + lost
}

// newestLeader returns the response of the peer that claims leadership in the
// highest term, or nil if no peer does. It prefers a leader whose configuration
// lists this replica, because the other peers may have been recovered into a
// separate cluster.
func (b *BootstrapDecider) newestLeader(peers []PolledPeer) (best *api.HeldResponse) {
	for _, p := range peers {
		h := p.Status
		if h == nil || h.Leader != h.Replica {
			continue
		}
		listsSelf, bestListsSelf := b.findSelf(h) != nil, b.findSelf(best) != nil
		firstToListSelf := listsSelf && !bestListsSelf
		newerTerm := listsSelf == bestListsSelf && h.Term > best.GetTerm()
		if best == nil || firstToListSelf || newerTerm {
			best = h
		}
	}
	return best
}

// decideWithLeader chooses the next action when the poll has found a leader.
// Before the replica may follow, it needs two responses from that leader that
// list it as a non-voter. The first may show an uncommitted configuration. For
// the second, the leader verifies its leadership with a log entry, which also
// commits that configuration.
func (b *BootstrapDecider) decideWithLeader(leader, previousLeaderStatus *api.HeldResponse) BootstrapDecision {
	d, self := BootstrapDecision{Leader: leader}, b.findSelf(leader)
	switch {
	case b.isOtherCluster(leader):
		d.Action, d.WaitReason = BootstrapWrongCluster, fmt.Sprintf("has the folder of another cluster than the leader %s: start it with an empty folder", leader.Replica)
	case self == nil:
		d.WaitReason = fmt.Sprintf("waits to be added: `coordinator cluster add %s=%s --addr %s`", b.Self, b.SelfAddresses, leader.LeaderAddress)
	case self.Voter:
		d.WaitReason = fmt.Sprintf("has no log, and waits until the leader %s has taken its vote away; if %s is not its address, "+
			"give it another name, or remove and add it", leader.Replica, self.Address)
	case leader.Verified && previousLeaderStatus.GetReplica() == leader.Replica && previousLeaderStatus.GetTerm() == leader.Term:
		d.Action = BootstrapFollow
	default:
		d.Action, b.unconfirmedLeader = BootstrapConfirmLeader, leader
		d.WaitReason = fmt.Sprintf("has no log, and waits until a majority has confirmed the leader %s", leader.Replica)
	}
	return d
}

// findSelf returns this replica's record in the Raft configuration of a peer's
// response, or nil if it is not listed.
func (b *BootstrapDecider) findSelf(status *api.HeldResponse) *api.Member {
	return lists.Find(status.GetMembers(), func(m *api.Member) bool { return m.Id == b.Self })
}

func (b *BootstrapDecider) isOtherCluster(status *api.HeldResponse) bool {
	return b.ClusterUID != "" && status.Uid != "" && status.Uid != b.ClusterUID
}

// mayHaveSeenElection reports whether a peer's response may come from a cluster that
// has already held a Raft election.
func mayHaveSeenElection(status *api.HeldResponse) bool {
	return status.LogState != api.LogState_LOG_STATE_EMPTY && status.LogState != api.LogState_LOG_STATE_FOUNDED
}

// maxCampaignDelay is how long a replica that has bootstrapped a new cluster
// waits for its peers to do the same before it starts an election. The limit
// keeps one crashed peer from blocking the cluster.
const maxCampaignDelay = 5 * time.Second

// MayCampaign reports whether a replica that has bootstrapped a new cluster may
// start an election. It waits for peers that are about to bootstrap too,
// because after an election they could only join as non-voters.
func (b *BootstrapDecider) MayCampaign(sinceBootstrap time.Duration, peers []PolledPeer) bool {
	elected := slices.ContainsFunc(peers, func(p PolledPeer) bool { return p.Status.GetLogState() == api.LogState_LOG_STATE_WHOLE })
	return elected || sinceBootstrap >= maxCampaignDelay || !slices.ContainsFunc(peers, func(p PolledPeer) bool {
		return p.Status == nil || p.Status.LogState == api.LogState_LOG_STATE_EMPTY && !b.isOtherCluster(p.Status)
	})
}

// MayHaveLostLog reports whether a status response comes from a replica that
// may lack Raft entries that it has acknowledged, and so must not vote. h is
// nil if the replica did not respond.
func MayHaveLostLog(h *api.HeldResponse) bool {
	return h.GetLogState() == api.LogState_LOG_STATE_EMPTY || h.GetLogState() == api.LogState_LOG_STATE_PARTIAL
}

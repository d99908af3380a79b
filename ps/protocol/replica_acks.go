package protocol

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/digest"
)

// replicaAcks is the leader's record of each replica's latest acknowledgement.
// It plays the role of Raft's matchIndex for gradients: it tells how many
// gradients a quorum holds in memory.
type replicaAcks struct {
	members   *membership
	byReplica map[string]*api.Ack
	// receivedAt has the arrival time of each replica's latest acknowledgement,
	// by replica ID.
	receivedAt map[string]time.Duration

	// countNonVotersInQuorum is the test mutation that lets joining replicas count
	// towards a quorum.
	countNonVotersInQuorum bool
}

func newReplicaAcks(m *membership, r mutations) replicaAcks {
	return replicaAcks{members: m, byReplica: map[string]*api.Ack{}, receivedAt: map[string]time.Duration{}, countNonVotersInQuorum: r.countNonVotersInQuorum}
}

func (r *replicaAcks) add(now time.Duration, a *api.Ack) {
	r.byReplica[a.Replica], r.receivedAt[a.Replica] = a, now
}

// latestAcks returns the last acknowledgement of each replica, by replica ID. Callers must not change the map.
func (r *replicaAcks) latestAcks() map[string]*api.Ack { return r.byReplica }

// dropNonVoters forgets the acknowledgements of all replicas that have no vote,
// because such a replica may have lost its disk.
func (r *replicaAcks) dropNonVoters() {
	maps.DeleteFunc(r.byReplica, func(id string, _ *api.Ack) bool { return !r.members.isVoter(id) })
}

// gradientsHeldByQuorum returns the highest n such that a quorum of voters
// holds the first n gradients. localCount is the number that this replica
// holds. The result is -1 until a quorum has acknowledged anything.
func (r *replicaAcks) gradientsHeldByQuorum(localCount int) int {
	counted := r.members.voters
	if r.countNonVotersInQuorum {
		counted = slices.Concat(counted, r.members.nonVoters)
	}
	var have []int
	for _, id := range counted {
		if id == r.members.selfID {
			have = append(have, localCount)
		} else if a := r.byReplica[id]; a != nil {
			have = append(have, int(a.Received))
		}
	}
	if len(have) < r.members.quorumSize() {
		return -1
	}
	slices.Sort(have)
	return have[len(have)-r.members.quorumSize()]
}

// votersBehind returns the IDs of the other voters that have not acknowledged
// the first n gradients.
func (r *replicaAcks) votersBehind(n int) []string {
	return slices.DeleteFunc(r.members.otherVoters(), func(id string) bool {
		a := r.byReplica[id]
		return a != nil && int(a.Received) >= n
	})
}

// allVotersAcked reports whether every voter has sent this leader at least one
// acknowledgement.
func (r *replicaAcks) allVotersAcked() bool {
	return !slices.ContainsFunc(r.members.voters, func(id string) bool { return r.byReplica[id] == nil })
}

// quorumAgreesOnInitialState reports whether a quorum of voters has computed
// initial parameters with the digest local. dissenter is the ID of a voter that
// has reported another digest, or "".
func (r *replicaAcks) quorumAgreesOnInitialState(local digest.Sum) (ok bool, dissenter string) {
	same := 1
	for _, id := range r.members.otherVoters() {
		a := r.byReplica[id]
		switch {
		case a == nil || len(a.Digest) == 0:
		case bytes.Equal(a.Digest, local[:]):
			same++
		default:
			dissenter = id
		}
	}
	return same >= r.members.quorumSize(), dissenter
}

// activeFollowers returns the other replicas that have acknowledged recently,
// and so are expected to receive the gradient broadcast.
func (r *replicaAcks) activeFollowers(now time.Duration) (all []gradientReceiver) {
	for _, id := range slices.Concat(r.members.otherVoters(), r.members.nonVoters) {
		if a := r.byReplica[id]; a != nil && now-r.receivedAt[id] <= broadcastReceiverStallTimeout {
			all = append(all, gradientReceiver{id, a.Received})
		}
	}
	return all
}

package protocol

import "slices"

// membership is the current Raft configuration, as lists of replica IDs.
type membership struct {
	selfID string
	voters []string
	// nonVoters are joining replicas. They receive gradients, but do not count
	// towards a quorum.
	nonVoters []string
}

func (m *membership) isVoter(replicaID string) bool { return slices.Contains(m.voters, replicaID) }

func (m *membership) isMember(replicaID string) bool {
	return m.isVoter(replicaID) || slices.Contains(m.nonVoters, replicaID)
}

// hasSingleVoter reports whether the cluster has only one voter, as in a local
// run. Texts for users then mention neither coordinators nor a majority.
func (m *membership) hasSingleVoter() bool { return len(m.voters) == 1 }

// quorumSize returns the number of voters that form a majority.
func (m *membership) quorumSize() int { return len(m.voters)/2 + 1 }

// otherVoters returns the IDs of all voters except this replica.
func (m *membership) otherVoters() []string {
	return slices.DeleteFunc(slices.Clone(m.voters), func(id string) bool { return id == m.selfID })
}

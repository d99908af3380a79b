package protocol

import "slices"

// members are the replicas of the cluster, by id.
type members struct {
	self    string
	voters  []string
	joining []string // these follow, and are not counted
}

func (m *members) votes(id string) bool { return slices.Contains(m.voters, id) }

func (m *members) has(id string) bool { return m.votes(id) || slices.Contains(m.joining, id) }

// alone reports whether this replica is the only voter, as in a local run. Messages then speak of
// neither coordinators nor a majority.
func (m *members) alone() bool { return len(m.voters) == 1 }

// majority is the size of a quorum of voters.
func (m *members) majority() int { return len(m.voters)/2 + 1 }

// others are the voters other than this replica.
func (m *members) others() []string {
	return slices.DeleteFunc(slices.Clone(m.voters), func(id string) bool { return id == m.self })
}

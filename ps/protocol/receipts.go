package protocol

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/digest"
)

// receipts are the newest acknowledgement of each replica, as its leader has them. They
// tell how many gradients a quorum holds.
type receipts struct {
	members *members
	acks    map[string]*api.Ack
	at      map[string]time.Duration // when it came

	countJoining bool // see rules
}

func newReceipts(m *members, r rules) receipts {
	return receipts{members: m, acks: map[string]*api.Ack{}, at: map[string]time.Duration{}, countJoining: r.countJoining}
}

func (r *receipts) add(now time.Duration, a *api.Ack) { r.acks[a.Replica], r.at[a.Replica] = a, now }

// newest returns the last acknowledgement of each replica, by replica ID. Callers must not change the map.
func (r *receipts) newest() map[string]*api.Ack { return r.acks }

// forgetOthers drops the receipts of replicas without a vote: they may have lost their disks.
func (r *receipts) forgetOthers() {
	maps.DeleteFunc(r.acks, func(id string, _ *api.Ack) bool { return !r.members.votes(id) })
}

// held is the number of gradients that a quorum of voters holds. own is this replica's
// count. The result is -1 while too few replicas have answered.
func (r *receipts) held(own int) int {
	counted := r.members.voters
	if r.countJoining {
		counted = slices.Concat(counted, r.members.joining)
	}
	var have []int
	for _, id := range counted {
		if id == r.members.self {
			have = append(have, own)
		} else if a := r.acks[id]; a != nil {
			have = append(have, int(a.Received))
		}
	}
	if len(have) < r.members.majority() {
		return -1
	}
	slices.Sort(have)
	return have[len(have)-r.members.majority()]
}

// lacking are the voters that hold fewer than n gradients.
func (r *receipts) lacking(n int) []string {
	return slices.DeleteFunc(r.members.others(), func(id string) bool {
		a := r.acks[id]
		return a != nil && int(a.Received) >= n
	})
}

// complete reports whether every voter has answered.
func (r *receipts) complete() bool {
	return !slices.ContainsFunc(r.members.voters, func(id string) bool { return r.acks[id] == nil })
}

// agreed reports whether a majority of voters has computed the same initial state as this
// replica, and names one that has not.
func (r *receipts) agreed(own digest.Sum) (ok bool, odd string) {
	same := 1
	for _, id := range r.members.others() {
		a := r.acks[id]
		switch {
		case a == nil || len(a.Digest) == 0:
		case bytes.Equal(a.Digest, own[:]):
			same++
		default:
			odd = id
		}
	}
	return same >= r.members.majority(), odd
}

// listeners are the replicas that were heard of lately, and so take gradients.
func (r *receipts) listeners(now time.Duration) (all []listener) {
	for _, id := range slices.Concat(r.members.others(), r.members.joining) {
		if a := r.acks[id]; a != nil && now-r.at[id] <= stalledAfter {
			all = append(all, listener{id, a.Received})
		}
	}
	return all
}

package ps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/failure"
	"convoy/ps/raftnode"
)

// ErrRemoved says that the cluster continues without this replica.
var ErrRemoved = errors.New("the cluster has removed this coordinator, which stops: its data folder may be deleted; to take it back, `coordinator cluster add` it and start it again")

// leftOut is ErrRemoved for a replica whose cluster was recovered or restored without it.
func leftOut(by, address string) error {
	return failure.Mark(fmt.Errorf("coordinator %s at %s continues this cluster from a recovery or a backup, so this one stops: "+
		"delete its data folder, and let it join again; if the recovery was a mistake, stop %[1]s and start this one again", by, address), ErrRemoved)
}

const lonelyAfter = 2 * time.Second // without a leader, a replica asks whether it is still a member

// removalWatch finds out that the cluster has removed this replica. Raft does not tell it,
// or sends it at best a list without it that may not be committed. So it asks the others: a
// leader that a majority has just confirmed knows who is a member.
type removalWatch struct {
	members *members
	leader  func() (id, address string, term uint64)
	joins   bool // it waits to be added, and may never have been a member
}

// run returns ErrRemoved once this replica has been removed, or nil when ctx ends.
func (w *removalWatch) run(ctx context.Context) error {
	known := map[string]raftnode.Member{}
	first := w.members.Members()
	was := !w.joins && len(first) > 0 // whether it has been a member
	var lonely time.Time
	for coalesce.Sleep(ctx, coalesce.Period) {
		for _, m := range w.members.others() {
			known[m.ID] = m
		}
		_, is := w.members.find(w.members.self)
		was = was || is || !slices.Equal(w.members.Members(), first) // it may have been added and removed between two looks
		leader, _, _ := w.leader()
		switch {
		case !was || (is && leader != ""):
			lonely = time.Time{}
			continue
		case lonely.IsZero():
			lonely = time.Now()
		}
		if is && time.Since(lonely) < lonelyAfter {
			continue
		}
		if w.isRemoved(ctx, known) {
			return ErrRemoved
		}
	}
	return nil
}

// isRemoved asks all replicas that this one has ever known. Their answers name others,
// which are added to known. A leader that has not named its cluster yet has no say: a member that has
// lost its folder may have founded another one.
func (w *removalWatch) isRemoved(ctx context.Context, known map[string]raftnode.Member) bool {
	asked := slices.Collect(maps.Values(known))
	for _, answer := range w.members.askAll(ctx, asked, &api.HeldRequest{Verify: true}) {
		if w.members.uid() != "" && answer.GetUid() == "" && answer.GetCluster() != "" { // the first release names no cluster
			continue
		}
		member := false
		for _, m := range membersOf(answer) {
			member = member || m.ID == w.members.self
			if m.ID != w.members.self {
				known[m.ID] = m
			}
		}
		if answer.GetVerified() && !member {
			return true
		}
	}
	return false
}

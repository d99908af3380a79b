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

// supersededClusterError is ErrRemoved for a replica whose cluster was recovered or restored without it.
func supersededClusterError(successorID, address string) error {
	return failure.Mark(fmt.Errorf("coordinator %s at %s continues this cluster from a recovery or a backup, so this one stops: "+
		"delete its data folder, and let it join again; if the recovery was a mistake, stop %[1]s and start this one again", successorID, address), ErrRemoved)
}

const removalCheckDelay = 2 * time.Second // without a leader, a replica asks whether it is still a member

// removalWatcher finds out that the cluster has removed this replica. Raft does not tell it,
// or sends it at best a list without it that may not be committed. So it asks the others: a
// leader that a majority has just confirmed knows who is a member.
type removalWatcher struct {
	members         *memberList
	currentLeader   func() (id, address string, term uint64)
	startedWithJoin bool // it waits to be added, and may never have been a member
}

// run returns ErrRemoved once this replica has been removed, or nil when ctx ends.
func (w *removalWatcher) run(ctx context.Context) error {
	known := map[string]raftnode.Member{}
	first := w.members.Members()
	wasMember := !w.startedWithJoin && len(first) > 0 // whether it has been a member
	var doubtSince time.Time
	for coalesce.Sleep(ctx, coalesce.Period) {
		for _, m := range w.members.others() {
			known[m.ID] = m
		}
		_, isMember := w.members.find(w.members.selfID)
		wasMember = wasMember || isMember || !slices.Equal(w.members.Members(), first) // it may have been added and removed between two looks
		leader, _, _ := w.currentLeader()
		switch {
		case !wasMember || (isMember && leader != ""):
			doubtSince = time.Time{}
			continue
		case doubtSince.IsZero():
			doubtSince = time.Now()
		}
		if isMember && time.Since(doubtSince) < removalCheckDelay {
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
func (w *removalWatcher) isRemoved(ctx context.Context, known map[string]raftnode.Member) bool {
	asked := slices.Collect(maps.Values(known))
	for _, resp := range w.members.queryStatuses(ctx, asked, &api.HeldRequest{Verify: true}) {
		if w.members.clusterUID() != "" && resp.GetUid() == "" && resp.GetCluster() != "" { // the first release names no cluster
			continue
		}
		member := false
		for _, m := range membersInResponse(resp) {
			member = member || m.ID == w.members.selfID
			if m.ID != w.members.selfID {
				known[m.ID] = m
			}
		}
		if resp.GetVerified() && !member {
			return true
		}
	}
	return false
}

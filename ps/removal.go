package ps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
	"convoy/ps/raftnode"
)

// ErrRemovedFromCluster is wrapped by the error of Replica.Run when this replica has been
// removed from the Raft cluster, or when the cluster was recovered without it.
var ErrRemovedFromCluster = errors.New("the cluster has removed this coordinator, which stops: its data folder may be deleted; to take it back, `coordinator cluster add` it and start it again")

// supersededClusterError returns an error that matches ErrRemovedFromCluster, for a
// replica whose cluster was recovered or restored from a backup without it.
// successorID and address identify a coordinator of the new cluster.
func supersededClusterError(successorID, address string) error {
	return failure.Mark(fmt.Errorf("coordinator %s at %s continues this cluster from a recovery or a backup, so this one stops: "+
		"delete its data folder, and let it join again; if the recovery was a mistake, stop %[1]s and start this one again", successorID, address), ErrRemovedFromCluster)
}

// leaderlessTimeBeforeRemovalCheck is how long a member may be without a Raft leader before it
// asks the other replicas whether it has been removed. The delay avoids those
// queries during an ordinary election.
const leaderlessTimeBeforeRemovalCheck = 2 * time.Second

// selfRemovalWatcher detects that this replica has been removed from the cluster.
// Raft does not tell a removed server reliably: at best the server receives a
// configuration without itself, which may be uncommitted. So the watcher asks
// the other replicas, and trusts only the member list of a leader that a quorum
// has just confirmed. It runs in one background task.
type selfRemovalWatcher struct {
	members       *memberList
	currentLeader func() (id, address string, term uint64)
	// hasJoinAddresses is true if the replica was started with addresses of a
	// cluster to join. Such a replica may still be waiting to be added, so its
	// absence from the member list does not imply a removal.
	hasJoinAddresses bool
}

// run checks periodically whether this replica has been removed from the
// cluster, and returns ErrRemovedFromCluster if so. It returns nil when ctx ends.
func (w *selfRemovalWatcher) run(ctx context.Context) error {
	known := map[string]raftnode.Member{}
	first := w.members.Members()
	wasMember := !w.hasJoinAddresses && len(first) > 0
	var doubtSince time.Time
	for sleep.ForTick(ctx, sleep.IdleTick) {
		for _, m := range w.members.others() {
			known[m.ID] = m
		}
		_, isMember := w.members.find(w.members.selfID)
		// Any change of the member list counts as a past membership, because
		// this replica may have been added and removed again between two
		// checks.
		wasMember = wasMember || isMember || !slices.Equal(w.members.Members(), first)
		leader, _, _ := w.currentLeader()
		switch {
		case !wasMember || (isMember && leader != ""):
			doubtSince = time.Time{}
			continue
		case doubtSince.IsZero():
			doubtSince = time.Now()
		}
		if isMember && time.Since(doubtSince) < leaderlessTimeBeforeRemovalCheck {
			continue
		}
		if w.isRemoved(ctx, known) {
			return ErrRemovedFromCluster
		}
	}
	return nil
}

// isRemoved asks all replicas in known for their member lists, and reports
// whether a quorum-confirmed leader's list lacks this replica. It adds the
// members that the responses name to known. It ignores a replica whose cluster
// has no UID yet, because that may be a member that lost its data folder and
// bootstrapped a new cluster.
func (w *selfRemovalWatcher) isRemoved(ctx context.Context, known map[string]raftnode.Member) bool {
	asked := slices.Collect(maps.Values(known))
	for _, resp := range w.members.queryStatuses(ctx, asked, &api.HeldRequest{Verify: true}) {
		if w.members.clusterUID() != "" && resp.GetUid() == "" {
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

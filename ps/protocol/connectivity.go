package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/ps/division"
	"convoy/ps/wire"
)

const (
	// connectivityReportSettleTime is how long after joining an all-reduce a worker
	// has tried all its connections, and reported those that failed. Before
	// that, the absence of a report proves nothing.
	connectivityReportSettleTime = 1500 * time.Millisecond
	// trafficStoppedTimeout is how long no chunk must have moved before the
	// leader believes a worker's report of missing connections. While an
	// all-reduce makes progress, the connections may only be slow to open.
	trafficStoppedTimeout = 300 * time.Millisecond
	// missingConnectionTimeout is how long a worker must report missing
	// connections before the leader believes the report even though chunks
	// still move.
	missingConnectionTimeout = 3 * time.Second
	// followerToWorkerDialTimeout is how long a follower that has just started may take
	// to dial a worker before the worker counts as unreachable.
	followerToWorkerDialTimeout = time.Second
	// minPartitionedWorkerBackoff is how long a worker that cannot connect to other
	// workers is left out before it is tried again. Each trial can stall a
	// step, so the time doubles up to maxConnectivityBackoff.
	minPartitionedWorkerBackoff = 30 * time.Second

	openPortsAdvice = "give each worker a --peer-listen that the others can reach, and open its port"
)

// connectivityTracker infers from the workers' heartbeats which workers lack the
// direct TCP connections that all-reduce needs. A worker that the replicas
// cannot dial is outbound-only. If two workers cannot connect although at least
// one accepts connections, one of them is marked as partitioned. A spare worker
// reports nothing, so it keeps its last classification.
type connectivityTracker struct {
	out      *wire.Outbox
	workers  Workers
	byWorker map[string]*workerReachability
}

// connectivityJobState is the state of the job that is needed to interpret the
// workers' reports of missing connections.
type connectivityJobState struct {
	// allReduceLayout is the layout of the all-reduce in the current plan, or nil
	// if there is none.
	allReduceLayout *api.Exchange
	// allReduceIndexByWorker maps each worker's ID to its index in the
	// all-reduce's list of workers.
	allReduceIndexByWorker map[string]int
	// assignment says which worker computes which micro-batches in the current
	// plan.
	assignment division.Plan
	// followers returns the other replicas that have recently acknowledged, and
	// so should have dialled the workers.
	followers func() []gradientReceiver
	// trafficStopped is true if no gradient chunk has moved on any link for
	// trafficStoppedTimeout.
	trafficStopped bool
}

// workerReachability is what the leader knows about the direct connections of one
// worker process. It is discarded when the worker restarts.
type workerReachability struct {
	incarnation string
	// inAllReduceLayoutSince is when the worker became part of the all-reduce's
	// layout, or 0 if it is not part of it.
	inAllReduceLayoutSince time.Duration
	// peersUnreachableSince is when the worker began to report peers that it cannot
	// reach, or 0 if it reports none.
	peersUnreachableSince time.Duration
	// followerUnconnectedSince is when the worker began to lack a connection from a
	// follower, or 0 if all followers are connected.
	followerUnconnectedSince time.Duration
	// outboundOnlyReason tells users why the worker accepts no inbound
	// connections. It is "" if the worker accepts them.
	outboundOnlyReason string
	// partitionedReason tells users which other worker this one cannot connect
	// to. It is "" unless the worker is marked as partitioned.
	partitionedReason string
	// partitionSeenAt is when the workers' reports last showed this worker as
	// partitioned.
	partitionSeenAt       time.Duration
	partitionRetryBackoff time.Duration
}

// reachabilityOf returns whether a worker is dialable, outbound-only or
// partitioned. A worker without reports counts as dialable.
func (c *connectivityTracker) reachabilityOf(workerID string) division.Reachability {
	switch p := c.byWorker[workerID]; {
	case p == nil:
		return division.Dialable
	case p.partitionedReason != "":
		return division.Partitioned
	case p.outboundOnlyReason != "":
		return division.OutboundOnly
	}
	return division.Dialable
}

// unreachableReason tells users which direct connection a worker lacks, or
// returns "" if it lacks none.
func (c *connectivityTracker) unreachableReason(workerID string) string {
	if p := c.byWorker[workerID]; p != nil {
		return cmp.Or(p.partitionedReason, p.outboundOnlyReason)
	}
	return ""
}

// reclassifyWorkers classifies all workers again from their latest reports of missing
// connections, and reports whether any classification has changed.
func (c *connectivityTracker) reclassifyWorkers(job connectivityJobState) (changed bool) {
	now := c.out.Now
	maps.DeleteFunc(c.byWorker, func(id string, p *workerReachability) bool {
		return c.workers[id] == nil || c.workers[id].Heartbeat.Incarnation != p.incarnation
	})
	var reporting []string
	for id, w := range c.workers {
		if c.byWorker[id] == nil {
			c.byWorker[id] = &workerReachability{incarnation: w.Heartbeat.Incarnation}
		}
		p := c.byWorker[id]
		_, listed := job.allReduceIndexByWorker[id]
		p.inAllReduceLayoutSince, p.peersUnreachableSince = conditionStartTime(p.inAllReduceLayoutSince, now, listed), conditionStartTime(p.peersUnreachableSince, now, listed && len(w.Heartbeat.Unreached) > 0)
		if p.peersUnreachableSince > 0 && c.isMissingPeerReportCredible(p, job) {
			reporting = append(reporting, id)
		}
		if why := c.outboundOnlyReason(id, job); why != "" || c.hadTimeToReportMissingPeers(p) {
			changed = changed || (why == "") != (p.outboundOnlyReason == "")
			p.outboundOnlyReason = why
		}
	}
	slices.Sort(reporting)
	partitioned := c.partitionedWorkers(reporting, job.assignment)
	for id, p := range c.byWorker {
		switch why := partitioned[id]; {
		case why != "" && p.partitionedReason == "":
			p.partitionedReason, p.partitionSeenAt, p.partitionRetryBackoff, changed = why, now, min(max(minPartitionedWorkerBackoff, 2*p.partitionRetryBackoff), maxConnectivityBackoff), true
		case why != "":
			p.partitionSeenAt = now
		case p.partitionedReason != "" && c.mayRetryPartitioned(p, job):
			p.partitionedReason, changed = "", true
		}
	}
	return changed
}

// conditionStartTime tracks since when a condition has been true. before is the
// previous result. It returns 0 if the condition is false, now if it has just
// become true, and otherwise before.
func conditionStartTime(before, now time.Duration, holds bool) time.Duration {
	if !holds {
		return 0
	}
	return cmp.Or(before, now)
}

// isMissingPeerReportCredible reports whether the connections that a worker lacks are
// really broken, and not only slow to open on a busy machine. That is so if no
// all-reduce is making progress, or if they have been missing for long.
func (c *connectivityTracker) isMissingPeerReportCredible(p *workerReachability, job connectivityJobState) bool {
	missingForLong := c.out.Now-p.peersUnreachableSince > missingConnectionTimeout
	allReduceIsMoving := job.allReduceLayout.GetOwners() > 0 && !job.trafficStopped
	return !allReduceIsMoving || p.outboundOnlyReason != "" || missingForLong
}

// mayRetryPartitioned reports whether a partitioned worker should be tried again: a connection test has
// found no missing peer, or the worker's backoff has expired.
func (c *connectivityTracker) mayRetryPartitioned(p *workerReachability, job connectivityJobState) bool {
	passedConnectionTest := c.hadTimeToReportMissingPeers(p) && job.allReduceLayout.Owners == 0
	return passedConnectionTest || c.out.Now-p.partitionSeenAt > p.partitionRetryBackoff
}

// hadTimeToReportMissingPeers reports whether a worker has been part of the all-reduce for
// long enough to have reported all its missing connections.
func (c *connectivityTracker) hadTimeToReportMissingPeers(p *workerReachability) bool {
	return p.inAllReduceLayoutSince > 0 && c.out.Now-p.inAllReduceLayoutSince > connectivityReportSettleTime
}

// outboundOnlyReason returns a text that says which replica cannot dial a
// worker, or "" if all can. In a hierarchical all-reduce only the leader
// counts: a follower that cannot connect must fetch the gradients, because
// summing so many workers' results on the leader would cost too much.
func (c *connectivityTracker) outboundOnlyReason(workerID string, job connectivityJobState) string {
	h, p, now := c.workers[workerID].Heartbeat, c.byWorker[workerID], c.out.Now
	lacks := func(replica string) bool {
		return p.peersUnreachableSince > 0 && c.isMissingPeerReportCredible(p, job) && slices.Contains(h.Unreached, bus.ReplicaInboxSubject(c.out.ClusterID, replica))
	}
	describe := func(replica string) string {
		return fmt.Sprintf("%s (%s) and %s have no direct connection: %s", workerID, h.Address, replica, openPortsAdvice)
	}
	switch {
	case h.Address == "":
		return workerID + " accepts no direct connections"
	case lacks(c.out.SenderID):
		return describe(c.out.SenderID)
	case len(h.Unreached) > 0 && len(job.allReduceLayout.GetGroups()) == 0:
		for _, follower := range job.followers() {
			if !lacks(follower.id) {
				continue
			}
			if p.followerUnconnectedSince = cmp.Or(p.followerUnconnectedSince, now); now-p.followerUnconnectedSince < followerToWorkerDialTimeout {
				return ""
			}
			return describe(follower.id)
		}
	}
	p.followerUnconnectedSince = 0
	return ""
}

// partitionedWorkers greedily picks a small set of workers whose removal leaves
// the others fully connected, and returns a reason for each. A missing
// connection counts only if both ends report it, because only then is it known
// for both whether they accept connections.
func (c *connectivityTracker) partitionedWorkers(reporting []string, assigned division.Plan) map[string]string {
	byInbox, lacks, why := map[string]string{}, map[string][]string{}, map[string]string{}
	for _, id := range reporting {
		byInbox[bus.WorkerInboxSubject(c.out.ClusterID, id)] = id
	}
	for _, id := range reporting {
		for _, inbox := range c.workers[id].Heartbeat.Unreached {
			other := byInbox[inbox]
			if other == "" || other == id {
				continue
			}
			bothOutboundOnly := c.byWorker[id].outboundOnlyReason != "" && c.byWorker[other].outboundOnlyReason != ""
			if bothOutboundOnly || slices.Contains(lacks[id], other) {
				continue
			}
			theirs := c.workers[other].Heartbeat.Unreached
			if len(theirs) == wire.MaxReportedUnreachablePeers || slices.Contains(theirs, bus.WorkerInboxSubject(c.out.ClusterID, id)) {
				lacks[id], lacks[other] = append(lacks[id], other), append(lacks[other], id)
			}
		}
	}
	hasShare := func(id string) int { return min(1, len(assigned.BlocksOf(id))) }
	for len(lacks) > 0 {
		worst := slices.MaxFunc(slices.Collect(maps.Keys(lacks)), func(a, b string) int {
			return cmp.Or(len(lacks[a])-len(lacks[b]), int(c.reachabilityOf(a)-c.reachabilityOf(b)), hasShare(b)-hasShare(a), cmp.Compare(a, b))
		})
		other := lacks[worst][0]
		why[worst] = fmt.Sprintf("%s (%s) and %s (%s) have no direct connection: %s",
			worst, cmp.Or(c.workers[worst].Heartbeat.Address, "no port"), other, cmp.Or(c.workers[other].Heartbeat.Address, "no port"), openPortsAdvice)
		for _, id := range lacks[worst] {
			if lacks[id] = slices.DeleteFunc(lacks[id], func(o string) bool { return o == worst }); len(lacks[id]) == 0 {
				delete(lacks, id)
			}
		}
		delete(lacks, worst)
	}
	return why
}

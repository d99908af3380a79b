package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/ps/division"
	"convoy/ps/wire"
)

const (
	// reportedAfter is how long after its plan a worker has reported all peers that it cannot reach.
	reportedAfter            = 1500 * time.Millisecond
	stoppedAfter, missingFor = 300 * time.Millisecond, 3 * time.Second // see believes
	// dialledAfter is how long a follower that has just started may take to dial the workers.
	dialledAfter = time.Second
	// A worker that is cut off is tried again after cutOffFor, which doubles up to centralAtMost.
	cutOffFor = 30 * time.Second

	openPorts = "give each worker a --peer-listen that the others can reach, and open its port"
)

// reach knows which workers lack direct connections, from what their hellos report. A worker that
// the coordinators cannot dial is closed. If two workers that are not both closed have no
// connection, one of them is cut off. A spare reports nothing, so its last verdict stays.
type reach struct {
	out     *wire.Outbox
	workers Workers
	ports   map[string]*verdict
}

// connectivityContext is the state of the job against which reach judges the workers' reports.
type connectivityContext struct {
	exchange       *api.Exchange  // the layout of the all-reduce in the current plan, or nil
	place          map[string]int // by worker ID: the worker's index in exchange
	assigned       division.Plan  // the workers' micro-batches in the current plan
	followers      []listener     // the other replicas that have recently acknowledged
	trafficStopped bool           // no chunk has moved on any link for stoppedAfter
}

// verdict is what is known of one worker's connections.
type verdict struct {
	incarnation string
	listed      time.Duration // since when it is in the exchange; 0 if it is not
	reporting   time.Duration // since when it has reported missing connections; 0 if it reports none
	undialled   time.Duration // since when a follower has not reached it; 0 if all have
	closed      string        // why it is closed, or ""
	cutOff      string        // why it is cut off, or ""
	cutAt       time.Duration // when that was last seen
	backOff     time.Duration
}

// port returns who can connect to a worker.
func (r *reach) port(id string) division.Reachability {
	switch p := r.ports[id]; {
	case p == nil:
		return division.Dialable
	case p.cutOff != "":
		return division.Partitioned
	case p.closed != "":
		return division.OutboundOnly
	}
	return division.Dialable
}

// why describes the connections that a worker lacks, or returns "".
func (r *reach) why(id string) string {
	if p := r.ports[id]; p != nil {
		return cmp.Or(p.cutOff, p.closed)
	}
	return ""
}

// review reads the reports under the standing exchange, and reports whether a verdict has changed.
func (r *reach) review(job connectivityContext) (changed bool) {
	now := r.out.Now
	maps.DeleteFunc(r.ports, func(id string, p *verdict) bool {
		return r.workers[id] == nil || r.workers[id].Heartbeat.Incarnation != p.incarnation
	})
	var reporting []string
	for id, w := range r.workers {
		if r.ports[id] == nil {
			r.ports[id] = &verdict{incarnation: w.Heartbeat.Incarnation}
		}
		p := r.ports[id]
		_, listed := job.place[id]
		p.listed, p.reporting = since(p.listed, now, listed), since(p.reporting, now, listed && len(w.Heartbeat.Unreached) > 0)
		if p.reporting > 0 && r.believes(p, job) {
			reporting = append(reporting, id)
		}
		if why := r.closed(id, job); why != "" || r.knows(p) {
			changed = changed || (why == "") != (p.closed == "")
			p.closed = why
		}
	}
	slices.Sort(reporting)
	cutOff := r.cutOff(reporting, job.assigned)
	for id, p := range r.ports {
		switch why := cutOff[id]; {
		case why != "" && p.cutOff == "":
			p.cutOff, p.cutAt, p.backOff, changed = why, now, min(max(cutOffFor, 2*p.backOff), centralAtMost), true
		case why != "":
			p.cutAt = now
		case p.cutOff != "" && (r.knows(p) && job.exchange.Owners == 0 || now-p.cutAt > p.backOff):
			p.cutOff, changed = "", true
		}
	}
	return changed
}

// since returns the time from which a condition has held, given that time before. It is 0 if it does not hold.
func since(before, now time.Duration, holds bool) time.Duration {
	if !holds {
		return 0
	}
	return cmp.Or(before, now)
}

// believes reports whether a worker's missing connections are more than slow to come, as they are
// on a busy machine: the all-reduce has stopped, or they have been missing for long.
func (r *reach) believes(p *verdict, job connectivityContext) bool {
	return job.exchange.GetOwners() == 0 || p.closed != "" || job.trafficStopped || r.out.Now-p.reporting > missingFor
}

// knows reports whether a worker has been in the exchange for long enough to report all that it lacks.
func (r *reach) knows(p *verdict) bool { return p.listed > 0 && r.out.Now-p.listed > reportedAfter }

// closed says why a coordinator has no connection to a worker, or returns "". In groups, a follower
// must help itself: it would cost too much to let the leader add.
func (r *reach) closed(id string, job connectivityContext) string {
	h, p, now := r.workers[id].Heartbeat, r.ports[id], r.out.Now
	lacks := func(replica string) bool {
		return p.reporting > 0 && r.believes(p, job) && slices.Contains(h.Unreached, bus.ReplicaInbox(r.out.Cluster, replica))
	}
	describe := func(replica string) string {
		return fmt.Sprintf("%s (%s) and %s have no direct connection: %s", id, h.Address, replica, openPorts)
	}
	switch {
	case h.Address == "":
		return id + " accepts no direct connections"
	case lacks(r.out.From):
		return describe(r.out.From)
	case len(h.Unreached) > 0 && len(job.exchange.GetGroups()) == 0:
		for _, follower := range job.followers {
			if !lacks(follower.id) {
				continue
			}
			if p.undialled = cmp.Or(p.undialled, now); now-p.undialled < dialledAfter {
				return ""
			}
			return describe(follower.id)
		}
	}
	p.undialled = 0
	return ""
}

// cutOff returns few workers without which the others have all connections, each with the reason.
// Both ends must report a missing connection, so that both reports about coordinators are known.
func (r *reach) cutOff(reporting []string, assigned division.Plan) map[string]string {
	byInbox, lacks, why := map[string]string{}, map[string][]string{}, map[string]string{}
	for _, id := range reporting {
		byInbox[bus.WorkerInbox(r.out.Cluster, id)] = id
	}
	for _, id := range reporting {
		for _, inbox := range r.workers[id].Heartbeat.Unreached {
			other := byInbox[inbox]
			if other == "" || other == id || r.ports[id].closed != "" && r.ports[other].closed != "" || slices.Contains(lacks[id], other) {
				continue
			}
			theirs := r.workers[other].Heartbeat.Unreached
			if len(theirs) == wire.MaxUnreachablePeers || slices.Contains(theirs, bus.WorkerInbox(r.out.Cluster, id)) {
				lacks[id], lacks[other] = append(lacks[id], other), append(lacks[other], id)
			}
		}
	}
	hasShare := func(id string) int { return min(1, len(assigned.BlocksOf(id))) }
	for len(lacks) > 0 {
		worst := slices.MaxFunc(slices.Collect(maps.Keys(lacks)), func(a, b string) int {
			return cmp.Or(len(lacks[a])-len(lacks[b]), int(r.port(a)-r.port(b)), hasShare(b)-hasShare(a), cmp.Compare(a, b))
		})
		other := lacks[worst][0]
		why[worst] = fmt.Sprintf("%s (%s) and %s (%s) have no direct connection: %s",
			worst, cmp.Or(r.workers[worst].Heartbeat.Address, "no port"), other, cmp.Or(r.workers[other].Heartbeat.Address, "no port"), openPorts)
		for _, id := range lacks[worst] {
			if lacks[id] = slices.DeleteFunc(lacks[id], func(o string) bool { return o == worst }); len(lacks[id]) == 0 {
				delete(lacks, id)
			}
		}
		delete(lacks, worst)
	}
	return why
}

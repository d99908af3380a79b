package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/gradient"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/internal/text"
	"convoy/ps/division"
)

const (
	// allReduceFrom is the default threshold for all-reduce, as the number of floats in a step's
	// partials. Below it, the overhead of the extra messages outweighs the saved bandwidth.
	allReduceFrom = 384 << 10
	// turns is how many chunks each owner should have. Backward finishes a gradient from its
	// end, so with one chunk each, a single link would carry all of the last one.
	turns = 4
	// A worker with a slow link owns nothing if the largest chunks would be leastPart times its own.
	leastPart = 8
	// centralFor is how long the leader sums the partials itself after the all-reduce has
	// stalled twice. It doubles up to centralAtMost until an all-reduce succeeds.
	centralFor    = 10 * time.Second
	centralAtMost = 10 * time.Minute
)

// owners decides whether a step uses all-reduce. It does if it can: then no link carries
// much more than two gradients, however many workers there are. Otherwise the leader sums
// the partials, which needs only NATS and trusts no worker's additions.
type owners struct {
	m        *Machine
	schedule *scheduler

	senders []string // the workers whose results the all-reduce can add, in order
	able    int      // its first workers, which can add

	doubted int           // the steps before this one are in doubt
	stalled time.Duration // all-reduce is suspended until this time
	backOff time.Duration // the length of the last suspension
	why     string        // why all-reduce cannot be used; "" if it is used or not needed
}

// worthAllReduce reports whether all-reduce pays for this number of workers and this form of
// gradient.
func (m *Machine) worthAllReduce(workers int, form *gradient.Form) bool {
	return workers > 1 && form.Sums > 0 && workers*form.Len(m.job.Recipe.Batch) >= m.cfg.AllReduceMinFloats
}

// exchange returns the layout of the all-reduce for the current plan from a step on. If it has no
// owners, the workers only try to connect. It is nil if they need not.
func (o *owners) exchange(step int) *api.Exchange {
	form, s := o.m.keeper.Forms().ForStep(step), o.schedule
	o.why, o.senders = "", nil
	audits := o.m.record.Submit.Audit > 0 && !o.m.cfg.rules.allReduceAudits
	s.leaderSums = audits || !o.m.worthAllReduce(len(o.m.workers), form)
	if !o.m.worthAllReduce(len(o.m.workers), form) {
		return nil
	}
	healthy := s.eligible()
	switch {
	case s.summed == 0 && !o.m.worthAllReduce(len(healthy), form):
		return nil
	case audits:
		o.why = "the job has audits, which trust no worker's additions"
		return nil
	}
	members := slices.Concat(healthy, o.catchingUp(healthy))
	relays := !slices.ContainsFunc(members, func(id string) bool { return !o.m.workers[id].Heartbeat.Relays })
	if o.why = o.obstacle(healthy, members, relays, step); o.why == "" && o.m.worthAllReduce(len(healthy), form) {
		if x := o.layOut(healthy, members[len(healthy):], relays, step); x != nil {
			o.senders = healthy
			return x
		}
	}
	if !slices.ContainsFunc(members, func(id string) bool { return o.m.workers[id].Heartbeat.Address != "" }) {
		return nil
	}
	slices.SortStableFunc(members, func(a, b string) int { return int(s.reach.port(b) - s.reach.port(a)) })
	return o.among(members[:min(len(members), 2*o.m.cfg.GroupSize)])
}

// among returns an exchange of some workers that has no owners yet.
func (o *owners) among(ids []string) *api.Exchange {
	return &api.Exchange{
		Replicas: slices.Concat(o.m.members.voters, o.m.members.joining),
		Workers:  lists.Map(ids, func(id string) *api.Peer { return &api.Peer{Id: id, Address: o.m.workers[id].Heartbeat.Address} }),
	}
}

// layOut returns the all-reduce of the standing plan, or nil if one of its workers is not healthy.
// relays says that all workers know how to pass parts on.
func (o *owners) layOut(healthy, catchingUp []string, relays bool, step int) *api.Exchange {
	shares, sums := o.planned(), o.m.keeper.Forms().ForStep(step).Sums
	grouped := relays && len(healthy)+len(catchingUp) > 2*o.m.cfg.GroupSize
	var able []string
	var weights []uint32
	if grouped {
		if able = lists.Where(healthy, o.relays); len(able) == 0 {
			able = lists.Where(healthy, func(id string) bool { return o.schedule.reach.port(id) == division.Dialable })
		}
	} else {
		able, weights = o.weigh(healthy, shares, len(catchingUp), relays, step)
	}
	x := o.among(slices.Concat(able, lists.Where(healthy, func(id string) bool { return !inOrder(able, id) }), catchingUp))
	if !setSources(x, shares) {
		return nil
	}
	x.Owners, x.Weights, o.able = uint32(len(able)), weights, len(able)
	if grouped {
		x.Owners = uint32(min(len(able), o.m.cfg.GroupSize, sums))
		o.group(x, o.able)
	}
	o.cut(x, sums)
	return x
}

// catchingUp are the workers that own nothing yet, but need the gradients.
func (o *owners) catchingUp(healthy []string) (ids []string) {
	for id := range sorted(o.m.workers) {
		w := o.m.workers[id]
		if _, is := slices.BinarySearch(healthy, id); !is && w.Job == o.m.job.ID && w.UnfitReason() == "" && !o.schedule.live.gone(w) && !o.schedule.standsBy(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// obstacle says why some workers cannot all-reduce a step, or returns "". Workers with closed ports
// can take part if all know how to pass parts on.
func (o *owners) obstacle(healthy, members []string, relays bool, step int) string {
	r := &o.schedule.reach
	opens := slices.ContainsFunc(healthy, func(id string) bool { return r.port(id) == division.Dialable })
	for _, id := range members {
		if port := r.port(id); port == division.Partitioned || port == division.OutboundOnly && (!relays || !opens || o.schedule.roles.PrefersLeaderSums()) {
			return r.why(id)
		}
	}
	switch {
	case o.m.out.Now < o.stalled:
		return "chunks between workers do not arrive: " + openPorts
	case step < max(o.doubted, int(o.m.record.Committed)):
		return "it checks the results of this step"
	}
	return ""
}

// planned are the nodes that workers compute under the standing plan.
func (o *owners) planned() (all []share) {
	for _, a := range o.schedule.plan.assigned {
		widest := o.m.job.Recipe.MicroBatches
		for w := o.m.workers[a.Worker]; w != nil && !w.fits(tree.Node{High: widest}); {
			widest /= 2
		}
		for _, block := range a.Blocks {
			for _, n := range tree.CoverUpTo(block.Low, block.High, widest) {
				all = append(all, share{a.Worker, n})
			}
		}
	}
	slices.SortFunc(all, func(a, b share) int { return a.node.Low - b.node.Low })
	return all
}

// weigh returns the owners among the healthy workers, and the sizes of their chunks. An owner that
// sends more nodes or has a slow link gets smaller ones, so that no link takes much longer than the
// others. others is the number of further workers that receive the gradient.
func (o *owners) weigh(healthy []string, shares []share, others int, relays bool, step int) (ids []string, weights []uint32) {
	nodes, microBatches := map[string]int{}, map[string]int{}
	for _, s := range shares {
		nodes[s.worker]++
		microBatches[s.worker] += s.node.High - s.node.Low
	}
	b := o.schedule.batchAt(step)
	workers := lists.Map(healthy, func(id string) division.Worker { return o.schedule.describe(id, step) })
	o.excuseStragglers(workers)
	loads := lists.Map(workers, func(w division.Worker) division.Load { return b.Load(w, nodes[w.ID], microBatches[w.ID]) })
	all := division.OwnerWeights(loads, len(healthy)+others+b.Replicas-1)
	if all == nil {
		return healthy, nil
	}
	for i, w := range workers {
		if !relays || w.Reachability == division.Dialable && (!w.SlowLink() || all[i] > slices.Max(all)/leastPart) {
			ids, weights = append(ids, w.ID), append(weights, all[i])
		}
	}
	return ids, weights
}

// excuseStragglers keeps workers from owning chunks if they may still compute an earlier step.
func (o *owners) excuseStragglers(workers []division.Worker) {
	lags := func(w division.Worker) bool {
		return inOrder(o.schedule.plan.sampled, w.ID) || o.m.workers[w.ID].speed.overtaken
	}
	if !slices.ContainsFunc(workers, func(w division.Worker) bool { return w.Reachability == division.Dialable && !lags(w) }) {
		return
	}
	for i, w := range workers {
		if lags(w) {
			workers[i].Reachability = division.OutboundOnly
		}
	}
}

// cut divides the sums into chunks, equally many for each owner.
func (o *owners) cut(x *api.Exchange, sums int) {
	owners := int(x.Owners)
	chunks := owners * o.turns(int(slices.Max(division.OwnerFractions(x.Weights, owners))*float64(sums)))
	if chunks > min(sums, state.MaxChunks) || slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return !o.m.workers[p.Id].Heartbeat.Ranges }) {
		x.Weights, chunks = nil, min(sums, owners*o.turns(sums/owners))
	}
	x.Chunks = uint32(chunks)
}

// turns is the number of chunks for an owner of some floats.
func (o *owners) turns(floats int) int {
	most := state.DirectChunkFloats(o.m.cfg.ChunkFloats)
	return max((floats+most)/most, min(turns, floats/max(1, most/turns)))
}

// setSources makes shares the sources of x. It reports false if there are none, or one of
// their workers takes no part.
func setSources(x *api.Exchange, shares []share) bool {
	x.Sources = nil
	place := places(x)
	for _, s := range shares {
		i, is := place[s.worker]
		if !is {
			return false
		}
		x.Sources = append(x.Sources, &api.Share{Worker: uint32(i), Low: uint32(s.node.Low), High: uint32(s.node.High)})
	}
	return len(shares) > 0
}

// places returns the indexes of an exchange's workers.
func places(x *api.Exchange) map[string]int {
	place := make(map[string]int, len(x.GetWorkers()))
	for i, p := range x.GetWorkers() {
		place[p.Id] = i
	}
	return place
}

// giveUp suspends all-reduce for a while.
func (o *owners) giveUp() {
	o.backOff = min(max(centralFor, 2*o.backOff), centralAtMost)
	o.stalled = o.m.out.Now + o.backOff
}

// lost reports whether an owner or a relay of the standing exchange can no longer add.
func (o *owners) lost() bool {
	return slices.ContainsFunc(addingPeers(o.schedule.plan.exchange), func(p *api.Peer) bool {
		return !o.schedule.isHealthy(p.Id) || o.m.workers[p.Id].Heartbeat.Address != p.Address
	})
}

// obstructed reports whether the standing all-reduce needs a connection that is missing.
func (o *owners) obstructed() bool {
	x, r := o.schedule.plan.exchange, &o.schedule.reach
	return x.GetOwners() > 0 && (slices.ContainsFunc(addingPeers(x), func(p *api.Peer) bool { return r.port(p.Id) != division.Dialable }) ||
		slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return r.port(p.Id) == division.Partitioned }))
}

// owns reports whether a worker is an owner in the standing exchange.
func (o *owners) owns(id string) bool {
	i, is := o.schedule.plan.place[id]
	return is && i < int(o.schedule.plan.exchange.Owners)
}

// String describes how gradients are reduced, for display.
func (o *owners) String() string {
	x, r := o.schedule.plan.exchange, &o.schedule.reach
	closed := lists.Where(o.senders, func(id string) bool { return r.port(id) == division.OutboundOnly })
	switch n := x.GetOwners(); {
	case len(x.GetGroups()) > 0:
		return fmt.Sprintf("added by %d workers, in groups", o.able)
	case n > 0 && len(closed) > 0:
		return fmt.Sprintf("added by %s, but not by %s, because %s", text.NumberOf(int(n), "worker"), lists.First(closed, 3), r.why(closed[0]))
	case n > 0:
		return fmt.Sprintf("added by %s", text.NumberOf(int(n), "worker"))
	case o.why != "":
		return addedByLeader + ", because " + o.why
	}
	return addedByLeader
}

const addedByLeader = "added by the leader"

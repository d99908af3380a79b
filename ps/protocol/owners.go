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
	"convoy/ps/wire"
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
	out         *wire.Outbox
	job         *state.Job
	policy      allReducePolicy
	groupSize   int // see MachineConfig.GroupSize
	chunkFloats int // see MachineConfig.ChunkFloats
	members     *members
	workers     Workers
	pool        workerPool
	reach       reachability

	senders []string // the workers whose results the all-reduce can add, in order
	able    int      // its first workers, which can add

	doubted int           // the steps before this one are in doubt
	stalled time.Duration // all-reduce is suspended until this time
	backOff time.Duration // the length of the last suspension
	why     string        // why all-reduce cannot be used; "" if it is used or not needed
}

// workerPool is what the planner of the all-reduce needs to know of the job's workers. The scheduler
// implements it.
type workerPool interface {
	eligible() []string
	catchingUp(eligible []string) []string
	isHealthy(id string) bool
	hasSlowLink(id string) bool
	describe(id string, step int) division.Worker
	batchAt(step int) division.Batch
}

// reachability reports which workers can make direct connections, and why the others cannot.
type reachability interface {
	port(id string) division.Reachability
	why(id string) string
}

// reductionRequest describes the steps for which the leader needs the layout of an all-reduce.
type reductionRequest struct {
	step           int            // the first step to which the layout applies
	committed      int            // the number of steps that Raft has committed
	form           *gradient.Form // the layout of that step's gradient
	assigned       division.Plan  // the workers' micro-batches
	sampled        []string       // the sorted IDs of workers whose share only serves to measure their speed
	workersLimited bool           // the job uses fewer workers than it has, because the leader sums their gradients
	preferLeader   bool           // the selector has found that steps are faster if the leader sums the gradients
}

// allReducePolicy has the settings that decide whether a job should try all-reduce at all.
type allReducePolicy struct {
	batch     int  // the examples in one step
	minFloats int  // see MachineConfig.AllReduceMinFloats
	audited   bool // the job has audits, so the leader must see the partial gradients themselves
}

func (m *Machine) allReducePolicy() allReducePolicy {
	audited := m.record.Submit.Audit > 0 && !m.cfg.rules.allReduceAudits
	return allReducePolicy{batch: m.job.Recipe.Batch, minFloats: m.cfg.AllReduceMinFloats, audited: audited}
}

// worthAllReduce reports whether all-reduce pays for this number of workers and this form of
// gradient.
func (p allReducePolicy) worthAllReduce(workers int, form *gradient.Form) bool {
	return workers > 1 && form.Sums > 0 && workers*form.Len(p.batch) >= p.minFloats
}

// exchange returns the layout of the all-reduce for the current plan from a step on. If it has no
// owners, the workers only try to connect. It is nil if they need not.
func (o *owners) exchange(req reductionRequest) *api.Exchange {
	o.why, o.senders = "", nil
	if !o.policy.worthAllReduce(len(o.workers), req.form) {
		return nil
	}
	healthy := o.pool.eligible()
	worthwhile := o.policy.worthAllReduce(len(healthy), req.form)
	switch {
	case !req.workersLimited && !worthwhile:
		return nil
	case o.policy.audited:
		o.why = "the job has audits, which trust no worker's additions"
		return nil
	}
	members := slices.Concat(healthy, o.pool.catchingUp(healthy))
	relays := !slices.ContainsFunc(members, func(id string) bool { return !o.workers[id].Heartbeat.Relays })
	if o.why = o.obstacle(req, healthy, members, relays); o.why == "" && worthwhile {
		if x := o.layOut(req, healthy, members[len(healthy):], relays); x != nil {
			o.senders = healthy
			return x
		}
	}
	if !slices.ContainsFunc(members, func(id string) bool { return o.workers[id].Heartbeat.Address != "" }) {
		return nil
	}
	slices.SortStableFunc(members, func(a, b string) int { return int(o.reach.port(b) - o.reach.port(a)) })
	return o.among(members[:min(len(members), 2*o.groupSize)])
}

// among returns an exchange of some workers that has no owners yet.
func (o *owners) among(ids []string) *api.Exchange {
	return &api.Exchange{
		Replicas: slices.Concat(o.members.voters, o.members.joining),
		Workers:  lists.Map(ids, func(id string) *api.Peer { return &api.Peer{Id: id, Address: o.workers[id].Heartbeat.Address} }),
	}
}

// layOut returns the all-reduce of the standing plan, or nil if one of its workers is not healthy.
// relays says that all workers know how to pass parts on.
func (o *owners) layOut(req reductionRequest, healthy, catchingUp []string, relays bool) *api.Exchange {
	shares, sums := o.planned(req.assigned), req.form.Sums
	grouped := relays && len(healthy)+len(catchingUp) > 2*o.groupSize
	var able []string
	var weights []uint32
	if grouped {
		if able = lists.Where(healthy, o.relays); len(able) == 0 {
			able = lists.Where(healthy, func(id string) bool { return o.reach.port(id) == division.Dialable })
		}
	} else {
		able, weights = o.weigh(req, healthy, shares, len(catchingUp), relays)
	}
	x := o.among(slices.Concat(able, lists.Where(healthy, func(id string) bool { return !inOrder(able, id) }), catchingUp))
	if !setSources(x, shares) {
		return nil
	}
	x.Owners, x.Weights, o.able = uint32(len(able)), weights, len(able)
	if grouped {
		x.Owners = uint32(min(len(able), o.groupSize, sums))
		o.group(x, o.able)
	}
	o.cut(x, sums)
	return x
}

// obstacle says why some workers cannot all-reduce a step, or returns "". Workers with closed ports
// can take part if all know how to pass parts on.
func (o *owners) obstacle(req reductionRequest, healthy, members []string, relays bool) string {
	r := o.reach
	opens := slices.ContainsFunc(healthy, func(id string) bool { return r.port(id) == division.Dialable })
	outboundOnlyAllowed := relays && opens && !req.preferLeader
	for _, id := range members {
		if port := r.port(id); port == division.Partitioned || port == division.OutboundOnly && !outboundOnlyAllowed {
			return r.why(id)
		}
	}
	switch {
	case o.out.Now < o.stalled:
		return "chunks between workers do not arrive: " + openPorts
	case req.step < max(o.doubted, req.committed):
		return "it checks the results of this step"
	}
	return ""
}

// planned are the nodes that workers compute under the standing plan.
func (o *owners) planned(assigned division.Plan) (all []share) {
	for _, a := range assigned {
		widest := o.job.Recipe.MicroBatches
		for w := o.workers[a.Worker]; w != nil && !w.fits(tree.Node{High: widest}); {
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
func (o *owners) weigh(req reductionRequest, healthy []string, shares []share, others int, relays bool) (ids []string, weights []uint32) {
	nodes, microBatches := map[string]int{}, map[string]int{}
	for _, s := range shares {
		nodes[s.worker]++
		microBatches[s.worker] += s.node.High - s.node.Low
	}
	b := o.pool.batchAt(req.step)
	workers := lists.Map(healthy, func(id string) division.Worker { return o.pool.describe(id, req.step) })
	o.excuseStragglers(workers, req.sampled)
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
func (o *owners) excuseStragglers(workers []division.Worker, sampled []string) {
	lags := func(w division.Worker) bool {
		return inOrder(sampled, w.ID) || o.workers[w.ID].speed.overtaken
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
	if chunks > min(sums, state.MaxChunks) || slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return !o.workers[p.Id].Heartbeat.Ranges }) {
		x.Weights, chunks = nil, min(sums, owners*o.turns(sums/owners))
	}
	x.Chunks = uint32(chunks)
}

// turns is the number of chunks for an owner of some floats.
func (o *owners) turns(floats int) int {
	most := state.DirectChunkFloats(o.chunkFloats)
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
	o.stalled = o.out.Now + o.backOff
}

// lost reports whether an owner or a relay of the standing exchange can no longer add.
func (o *owners) lost(x *api.Exchange) bool {
	return slices.ContainsFunc(addingPeers(x), func(p *api.Peer) bool {
		return !o.pool.isHealthy(p.Id) || o.workers[p.Id].Heartbeat.Address != p.Address
	})
}

// obstructed reports whether the standing all-reduce needs a connection that is missing.
func (o *owners) obstructed(x *api.Exchange) bool {
	r := o.reach
	return x.GetOwners() > 0 && (slices.ContainsFunc(addingPeers(x), func(p *api.Peer) bool { return r.port(p.Id) != division.Dialable }) ||
		slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return r.port(p.Id) == division.Partitioned }))
}

// summary describes how gradients are reduced, for display.
func (o *owners) summary(x *api.Exchange) string {
	r := o.reach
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

package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

const (
	// allReduceFrom is the default threshold for all-reduce, as the number of floats in a step's
	// partials. Below it, the overhead of the extra messages outweighs the saved bandwidth.
	allReduceFrom = 384 << 10
	// turns is how many chunks each owner should have. Backward finishes a gradient from its
	// end, so with one chunk each, a single link would carry all of the last one.
	turns = 4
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
	receipts *receipts

	doubted int           // the steps before this one are in doubt
	stalled time.Duration // all-reduce is suspended until this time
	backOff time.Duration // the length of the last suspension
	why     string        // why all-reduce cannot be used; "" if it is used or not needed
}

// worthAllReduce reports whether all-reduce pays for this number of workers and this form of
// gradient.
func (m *Machine) worthAllReduce(workers int, form *gradient.Form) bool {
	return workers > 1 && form.Sums > 0 && workers*form.Len(m.job.Recipe.Batch) >= m.cfg.AllReduceFrom
}

// exchange returns the layout of the all-reduce for the current plan from a step on, or nil.
func (o *owners) exchange(step int) *api.Exchange {
	form := o.m.keeper.Forms().At(step)
	o.why = ""
	if !o.m.worthAllReduce(len(o.m.workers), form) {
		return nil
	}
	healthy := o.schedule.healthy()
	if !o.m.worthAllReduce(len(healthy), form) {
		return nil
	}
	if o.m.record.Submit.Audit > 0 && !o.m.cfg.rules.allReduceAudits {
		o.why = "the job has audits, which trust no worker's additions"
		return nil
	}
	x := &api.Exchange{Replicas: slices.Concat(o.m.members.voters, o.m.members.joining)}
	for _, id := range slices.Concat(healthy, o.catchingUp(healthy)) {
		address := o.m.workers[id].Hello.Address
		if address == "" {
			o.why = id + " accepts no direct connections"
			return nil
		}
		x.Workers = append(x.Workers, &api.Peer{Id: id, Address: address})
	}
	if o.why = o.obstacle(x, step); o.why == "" && setSources(x, o.planned()) {
		x.Owners = uint32(len(healthy))
		o.cut(x, form)
	}
	return x
}

// catchingUp are the workers that own nothing yet, but need the gradients.
func (o *owners) catchingUp(healthy []string) (ids []string) {
	for id := range sorted(o.m.workers) {
		w := o.m.workers[id]
		if _, is := slices.BinarySearch(healthy, id); !is && w.Job == o.m.job.ID && w.Unfit() == "" && !o.schedule.live.gone(w) && !o.schedule.standsBy(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// obstacle says why the workers of an exchange cannot all-reduce a step, or returns "".
func (o *owners) obstacle(x *api.Exchange, step int) string {
	const remedy = "give each worker a --peer-listen that the others can reach, and open its port"
	for _, w := range x.Workers {
		for _, inbox := range o.m.workers[w.Id].Hello.Unreached {
			if id := o.receiver(x, inbox); id != "" {
				return fmt.Sprintf("%s (%s) and %s have no direct connection: %s", w.Id, w.Address, id, remedy)
			}
		}
	}
	switch {
	case o.m.out.Now < o.stalled:
		return "chunks between workers do not arrive: " + remedy
	case step < max(o.doubted, int(o.m.record.Committed)):
		return "it checks the results of this step"
	}
	return ""
}

// receiver describes the process with an inbox if it runs and takes gradients.
func (o *owners) receiver(x *api.Exchange, inbox string) string {
	for _, w := range x.Workers {
		if inbox == bus.WorkerIn(o.m.cfg.Cluster, w.Id) {
			return fmt.Sprintf("%s (%s)", w.Id, w.Address)
		}
	}
	for _, r := range append(o.receipts.listeners(o.m.out.Now), listener{id: o.m.cfg.Self}) {
		if inbox == bus.ReplicaIn(o.m.cfg.Cluster, r.id) {
			return r.id
		}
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

// cut divides the sums into chunks, equally many for each owner. An owner that sends more nodes
// gets smaller ones, so that no link carries much more than the others.
func (o *owners) cut(x *api.Exchange, form *gradient.Form) {
	r, owners := o.m.job.Recipe, int(x.Owners)
	loads := make([]division.Load, owners)
	rows := float64(form.Len(r.Batch)-form.Sums) / float64(form.Sums)
	for i, p := range x.Workers[:owners] {
		loads[i].Rows = rows * float64(division.Share{Blocks: o.schedule.plan.assigned.Of(p.Id)}.Len()) / float64(r.MicroBatches)
	}
	for _, s := range x.Sources {
		if s.Worker < x.Owners {
			loads[s.Worker].Nodes++
		}
	}
	x.Weights = division.Weights(loads, len(x.Workers)+len(x.Replicas)-1)
	chunks := owners * o.turns(int(slices.Max(division.Parts(x.Weights, owners))*float64(form.Sums)))
	if chunks > min(form.Sums, state.MaxChunks) || slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return !o.m.workers[p.Id].Hello.Ranges }) {
		x.Weights, chunks = nil, min(form.Sums, owners*o.turns(form.Sums/owners))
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
	for _, s := range shares {
		i := slices.IndexFunc(x.Workers, func(p *api.Peer) bool { return p.Id == s.worker })
		if i < 0 {
			return false
		}
		x.Sources = append(x.Sources, &api.Share{Worker: uint32(i), Low: uint32(s.node.Low), High: uint32(s.node.High)})
	}
	return len(shares) > 0
}

// giveUp suspends all-reduce for a while.
func (o *owners) giveUp() {
	o.backOff = min(max(centralFor, 2*o.backOff), centralAtMost)
	o.stalled = o.m.out.Now + o.backOff
}

// lost reports whether an owner of the standing exchange can no longer add.
func (o *owners) lost() bool {
	x := o.schedule.plan.exchange
	return slices.ContainsFunc(x.GetWorkers()[:x.GetOwners()], func(p *api.Peer) bool {
		return !o.schedule.isHealthy(p.Id) || o.m.workers[p.Id].Hello.Address != p.Address
	})
}

// owns reports whether a worker is an owner in the standing exchange.
func (o *owners) owns(id string) bool {
	x := o.schedule.plan.exchange
	return slices.ContainsFunc(x.GetWorkers()[:x.GetOwners()], func(p *api.Peer) bool { return p.Id == id })
}

// String describes how gradients are reduced, for display.
func (o *owners) String() string {
	switch n := o.schedule.plan.exchange.GetOwners(); {
	case n > 0:
		return fmt.Sprintf("added by %d workers", n)
	case o.why != "":
		return addedByLeader + ", because " + o.why
	}
	return addedByLeader
}

const addedByLeader = "added by the leader"

package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/internal/text"
	"convoy/ps/division"
	"convoy/ps/wire"
)

const (
	// defaultAllReduceMinFloats is the number of floats, in all partial
	// gradients of a step together, from which all-reduce is used. Below it,
	// the overhead of the extra messages outweighs the saved bandwidth.
	defaultAllReduceMinFloats = 384 << 10
	// targetChunksPerOwner is how many gradient chunks each worker should sum
	// in an all-reduce. The backward pass finishes the chunks one after
	// another. With one large chunk per worker, the whole last chunk would
	// cross a single link after the computation has ended.
	targetChunksPerOwner = 4
	// maxChunkOwnerWeightRatio excludes a worker with a slow link from summing
	// chunks if the largest chunks would be at least this many times as large
	// as its own. So small a share would not be worth waiting for that link.
	maxChunkOwnerWeightRatio = 8
	// minAllReduceSuspension is how long the leader sums the gradients itself
	// after an all-reduce has stalled twice in one step. The time doubles with
	// each further suspension, until an all-reduce succeeds.
	minAllReduceSuspension = 10 * time.Second
	// maxConnectivityBackoff caps the exponential backoff before all-reduce, or
	// a partitioned worker, is tried again. So a repaired network is used again
	// within minutes.
	maxConnectivityBackoff = 10 * time.Minute
)

// reductionPlanner decides whether the workers sum the gradients by all-reduce,
// and if so which worker owns, that is sums, each chunk. It prefers all-reduce
// for large gradients, because then no link carries much more than two
// gradients per step, however many workers there are. Otherwise the leader sums
// the partial gradients, which needs only NATS and trusts no worker's
// additions.
//
// The leader owns it. It reads the scheduler's view of the workers through
// small interfaces, and never changes the plan itself.
type reductionPlanner struct {
	out    *wire.Outbox
	job    *state.Job
	policy allReducePolicy
	// groupSize is the maximum number of partial gradients that one relay sums
	// in a hierarchical all-reduce.
	groupSize int
	// chunkFloats is the configured number of gradient values in one message.
	chunkFloats  int
	members      *membership
	workers      Workers
	pool         workerPoolView
	connectivity reachabilityLookup

	// allReduceSenderIDs are the sorted IDs of the workers whose partial gradients the
	// current all-reduce can sum.
	allReduceSenderIDs []string
	// reducerCount is the number of workers, at the start of the all-reduce's
	// worker list, that can sum chunks as owners or relays.
	reducerCount int

	// noAllReduceBeforeStep disables all-reduce for the steps before this one.
	// It is set when an all-reduced gradient was not finite, so that the leader
	// can check the partial gradients itself.
	noAllReduceBeforeStep int
	// allReduceSuspendedUntil is the time until which all-reduce is disabled because it
	// has stalled repeatedly.
	allReduceSuspendedUntil time.Duration
	// suspensionBackoff is the length of the last suspension of all-reduce, or
	// 0 after an all-reduce has succeeded.
	suspensionBackoff time.Duration
	// leaderSumFallbackReason tells users why the leader sums the gradients although
	// all-reduce would be faster. It is "" if all-reduce is in use or not
	// worthwhile.
	leaderSumFallbackReason string
}

// workerPoolView is what the planner of the all-reduce needs to know of the job's workers. The scheduler
// implements it.
type workerPoolView interface {
	eligibleWorkers() []string
	receiveOnlyWorkers(eligible []string) []string
	isHealthy(id string) bool
	hasSlowLink(id string) bool
	describeWorker(id string, step int) division.Worker
	costModelForStep(step int) division.StepCostModel
}

// reachabilityLookup reports which workers can make direct TCP connections, and
// why the others cannot.
type reachabilityLookup interface {
	reachabilityOf(id string) division.Reachability
	unreachableReason(id string) string
}

// allReduceLayoutRequest describes the steps for which the leader needs the layout of an all-reduce.
type allReduceLayoutRequest struct {
	// firstStep is the first training step to which the layout of the all-reduce
	// applies.
	firstStep int
	// committedSteps is the number of steps that Raft has committed. The leader
	// sums a recomputed step itself.
	committedSteps int
	// gradientLayout describes the size and parts of the gradient at that step.
	gradientLayout *gradient.Form
	// assignment says which worker computes which micro-batches.
	assignment division.Plan
	// speedSamplingWorkers are the sorted IDs of the workers that get a minimal share
	// only to have their speed measured.
	speedSamplingWorkers []string
	// workersCappedForLeaderSum is true if the job uses fewer workers than it has, because
	// the leader must sum their gradients.
	workersCappedForLeaderSum bool
	// preferLeaderReduce is true if the worker selector has found that steps are
	// faster when the leader sums the gradients.
	preferLeaderReduce bool
}

// allReducePolicy has the settings that decide whether a job should try all-reduce at all.
type allReducePolicy struct {
	// batchSize is the number of examples in one training step.
	batchSize int
	// minTotalGradientFloats is the number of floats, in all partial gradients of a step
	// together, from which all-reduce is worthwhile.
	minTotalGradientFloats int
	// jobHasAudits is true if the job has audits, for which the leader must see the
	// partial gradients themselves.
	jobHasAudits bool
}

func (m *Machine) allReducePolicy() allReducePolicy {
	audited := m.jobRecord.Submit.Audit > 0 && !m.cfg.mutations.allReduceDespiteAudits
	return allReducePolicy{batchSize: m.job.Recipe.Batch, minTotalGradientFloats: m.cfg.AllReduceMinFloats, jobHasAudits: audited}
}

// worthAllReduce reports whether the partial gradients of this many workers are
// large enough for all-reduce to be faster than summing on the leader.
func (p allReducePolicy) worthAllReduce(workerCount int, gradientLayout *gradient.Form) bool {
	return workerCount > 1 && gradientLayout.Sums > 0 && workerCount*gradientLayout.Len(p.batchSize) >= p.minTotalGradientFloats
}

// planAllReduceLayout returns the layout of the all-reduce for the requested
// steps, or nil if the workers need no direct connections. If all-reduce would
// be worthwhile but is not possible yet, the layout has no chunk owners. The
// workers then only test their connections, while the leader sums the
// gradients.
func (rp *reductionPlanner) planAllReduceLayout(req allReduceLayoutRequest) *api.Exchange {
	rp.leaderSumFallbackReason, rp.allReduceSenderIDs = "", nil
	if !rp.policy.worthAllReduce(len(rp.workers), req.gradientLayout) {
		return nil
	}
	healthy := rp.pool.eligibleWorkers()
	worthwhile := rp.policy.worthAllReduce(len(healthy), req.gradientLayout)
	switch {
	case !req.workersCappedForLeaderSum && !worthwhile:
		return nil
	case rp.policy.jobHasAudits:
		rp.leaderSumFallbackReason = "the job has audits, which trust no worker's additions"
		return nil
	}
	members := slices.Concat(healthy, rp.pool.receiveOnlyWorkers(healthy))
	if rp.leaderSumFallbackReason = rp.allReduceObstacle(req, healthy, members); rp.leaderSumFallbackReason == "" && worthwhile {
		if x := rp.layOutAllReduce(req, healthy, members[len(healthy):]); x != nil {
			rp.allReduceSenderIDs = healthy
			return x
		}
	}
	if !slices.ContainsFunc(members, func(id string) bool { return rp.workers[id].Heartbeat.Address != "" }) {
		return nil
	}
	slices.SortStableFunc(members, func(a, b string) int {
		return int(rp.connectivity.reachabilityOf(b) - rp.connectivity.reachabilityOf(a))
	})
	return rp.layoutWithoutChunkOwners(members[:min(len(members), 2*rp.groupSize)])
}

// layoutWithoutChunkOwners returns an all-reduce layout that lists the given
// workers and all replicas, but assigns no chunks yet.
func (rp *reductionPlanner) layoutWithoutChunkOwners(workerIDs []string) *api.Exchange {
	return &api.Exchange{
		Replicas: slices.Concat(rp.members.voters, rp.members.nonVoters),
		Workers:  lists.Map(workerIDs, func(id string) *api.Peer { return &api.Peer{Id: id, Address: rp.workers[id].Heartbeat.Address} }),
	}
}

// layOutAllReduce returns the all-reduce for the planned micro-batches, or nil
// if one of the planned workers is not healthy.
func (rp *reductionPlanner) layOutAllReduce(req allReduceLayoutRequest, healthy, catchingUp []string) *api.Exchange {
	shares, sums := rp.plannedContributions(req.assignment), req.gradientLayout.Sums
	grouped := len(healthy)+len(catchingUp) > 2*rp.groupSize
	var reducers []string
	var weights []uint32
	if grouped {
		if reducers = lists.Where(healthy, rp.canRelay); len(reducers) == 0 {
			reducers = lists.Where(healthy, func(id string) bool { return rp.connectivity.reachabilityOf(id) == division.Dialable })
		}
	} else {
		reducers, weights = rp.chooseChunkOwners(req, healthy, shares, len(catchingUp))
	}
	x := rp.layoutWithoutChunkOwners(slices.Concat(reducers, lists.Where(healthy, func(id string) bool { return !containsSorted(reducers, id) }), catchingUp))
	if !setAllReduceSources(x, shares) {
		return nil
	}
	x.Owners, x.Weights, rp.reducerCount = uint32(len(reducers)), weights, len(reducers)
	if grouped {
		x.Owners = uint32(min(len(reducers), rp.groupSize, sums))
		rp.assignRelayGroups(x, rp.reducerCount)
	}
	rp.setChunkCount(x, sums)
	return x
}

// allReduceObstacle returns the reason why the given workers cannot all-reduce
// the requested step, or "" if they can. Workers that accept no inbound
// connections can take part only if another worker does accept them.
func (rp *reductionPlanner) allReduceObstacle(req allReduceLayoutRequest, healthy, members []string) string {
	r := rp.connectivity
	anyDialable := slices.ContainsFunc(healthy, func(id string) bool { return r.reachabilityOf(id) == division.Dialable })
	outboundOnlyAllowed := anyDialable && !req.preferLeaderReduce
	for _, id := range members {
		if port := r.reachabilityOf(id); port == division.Partitioned || port == division.OutboundOnly && !outboundOnlyAllowed {
			return r.unreachableReason(id)
		}
	}
	switch {
	case rp.out.Now < rp.allReduceSuspendedUntil:
		return "chunks between workers do not arrive: " + openPortsAdvice
	case req.firstStep < max(rp.noAllReduceBeforeStep, req.committedSteps):
		return "it checks the results of this step"
	}
	return ""
}

// plannedContributions returns the partial gradients that the workers will
// produce under a plan, sorted by micro-batch. A block that is too large for
// its worker's memory is split, as the worker will split it.
func (rp *reductionPlanner) plannedContributions(assigned division.Plan) (all []blockContribution) {
	for _, a := range assigned {
		widest := rp.job.Recipe.MicroBatches
		for w := rp.workers[a.WorkerID]; w != nil && !w.hasMemoryFor(tree.Node{High: widest}); {
			widest /= 2
		}
		for _, block := range a.Blocks {
			for _, n := range tree.CoverUpTo(block.Low, block.High, widest) {
				all = append(all, blockContribution{a.WorkerID, n})
			}
		}
	}
	slices.SortFunc(all, func(a, b blockContribution) int { return a.block.Low - b.block.Low })
	return all
}

// chooseChunkOwners returns the healthy workers that will sum chunks in a flat
// all-reduce, and the relative size of each one's chunks. A worker that sends
// more partial gradients or has a slow link gets smaller chunks, so that all
// links take about equally long. extraReceivers counts the workers that only
// receive the gradient.
func (rp *reductionPlanner) chooseChunkOwners(req allReduceLayoutRequest, healthy []string, contributions []blockContribution, extraReceivers int) (ids []string, weights []uint32) {
	nodes, microBatches := map[string]int{}, map[string]int{}
	for _, s := range contributions {
		nodes[s.worker]++
		microBatches[s.worker] += s.block.High - s.block.Low
	}
	b := rp.pool.costModelForStep(req.firstStep)
	workers := lists.Map(healthy, func(id string) division.Worker { return rp.pool.describeWorker(id, req.firstStep) })
	rp.excludeStragglersFromOwners(workers, req.speedSamplingWorkers)
	loads := lists.Map(workers, func(w division.Worker) division.LinkLoad { return b.LinkLoadOf(w, nodes[w.ID], microBatches[w.ID]) })
	all := division.ChunkOwnerWeights(loads, len(healthy)+extraReceivers+b.ReplicaCount-1)
	if all == nil {
		return healthy, nil
	}
	for i, w := range workers {
		worthOwning := !w.HasSlowLink() || all[i] > slices.Max(all)/maxChunkOwnerWeightRatio
		if w.Reachability == division.Dialable && worthOwning {
			ids, weights = append(ids, w.ID), append(weights, all[i])
		}
	}
	return ids, weights
}

// excludeStragglersFromOwners keeps workers that may still be computing an
// earlier step from owning chunks, by marking them as outbound-only. It changes
// nothing if no other worker could own chunks.
func (rp *reductionPlanner) excludeStragglersFromOwners(workers []division.Worker, sampled []string) {
	lags := func(w division.Worker) bool {
		return containsSorted(sampled, w.ID) || rp.workers[w.ID].speed.overtakenByBackup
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

// setChunkCount sets into how many chunks the all-reduce x divides a gradient
// with the given number of summed elements. Every owner gets the same number of
// chunks.
func (rp *reductionPlanner) setChunkCount(x *api.Exchange, summedFloats int) {
	owners := int(x.Owners)
	chunks := owners * rp.chunksPerOwner(int(slices.Max(division.ChunkOwnerFractions(x.Weights, owners))*float64(summedFloats)))
	if chunks > min(summedFloats, state.MaxChunks) {
		x.Weights, chunks = nil, min(summedFloats, owners*rp.chunksPerOwner(summedFloats/owners))
	}
	x.Chunks = uint32(chunks)
}

// chunksPerOwner returns the number of chunks for a worker that sums the given
// number of floats: enough for each chunk to fit into a message, and up to
// targetChunksPerOwner if the chunks stay reasonably large.
func (rp *reductionPlanner) chunksPerOwner(floats int) int {
	maxChunkFloats := state.ChunkFloatsForAllReduce(rp.chunkFloats)
	return max((floats+maxChunkFloats)/maxChunkFloats, min(targetChunksPerOwner, floats/max(1, maxChunkFloats/targetChunksPerOwner)))
}

// setAllReduceSources makes the given workers' results the inputs of the all-reduce x.
// It returns false if there are none, or if one of the workers is not part of
// x.
func setAllReduceSources(x *api.Exchange, contributions []blockContribution) bool {
	x.Sources = nil
	place := workerIndexByID(x)
	for _, s := range contributions {
		i, is := place[s.worker]
		if !is {
			return false
		}
		x.Sources = append(x.Sources, &api.Share{Worker: uint32(i), Low: uint32(s.block.Low), High: uint32(s.block.High)})
	}
	return len(contributions) > 0
}

// workerIndexByID maps each worker's ID to its index in the worker list of the
// all-reduce x.
func workerIndexByID(x *api.Exchange) map[string]int {
	place := make(map[string]int, len(x.GetWorkers()))
	for i, p := range x.GetWorkers() {
		place[p.Id] = i
	}
	return place
}

// suspendAllReduce makes the leader sum the gradients for a while, twice as
// long as at the previous suspension.
func (rp *reductionPlanner) suspendAllReduce() {
	rp.suspensionBackoff = min(max(minAllReduceSuspension, 2*rp.suspensionBackoff), maxConnectivityBackoff)
	rp.allReduceSuspendedUntil = rp.out.Now + rp.suspensionBackoff
}

// hasLostReducer reports whether a worker that sums chunks in the all-reduce x
// has become unhealthy or changed its address.
func (rp *reductionPlanner) hasLostReducer(x *api.Exchange) bool {
	return slices.ContainsFunc(reducingPeers(x), func(p *api.Peer) bool {
		return !rp.pool.isHealthy(p.Id) || rp.workers[p.Id].Heartbeat.Address != p.Address
	})
}

// lacksConnection reports whether the all-reduce x needs a direct connection
// between workers that is known to be missing.
func (rp *reductionPlanner) lacksConnection(x *api.Exchange) bool {
	r := rp.connectivity
	return x.GetOwners() > 0 && (slices.ContainsFunc(reducingPeers(x), func(p *api.Peer) bool { return r.reachabilityOf(p.Id) != division.Dialable }) ||
		slices.ContainsFunc(x.Workers, func(p *api.Peer) bool { return r.reachabilityOf(p.Id) == division.Partitioned }))
}

// describeWhoSums tells users whether the leader or the workers sum the gradients under
// the layout x, and why.
func (rp *reductionPlanner) describeWhoSums(x *api.Exchange) string {
	r := rp.connectivity
	closed := lists.Where(rp.allReduceSenderIDs, func(id string) bool { return r.reachabilityOf(id) == division.OutboundOnly })
	switch n := x.GetOwners(); {
	case len(x.GetGroups()) > 0:
		return fmt.Sprintf("added by %d workers, in groups", rp.reducerCount)
	case n > 0 && len(closed) > 0:
		return fmt.Sprintf("added by %s, but not by %s, because %s", text.NumberOf(int(n), "worker"), lists.First(closed, 3), r.unreachableReason(closed[0]))
	case n > 0:
		return fmt.Sprintf("added by %s", text.NumberOf(int(n), "worker"))
	case rp.leaderSumFallbackReason != "":
		return leaderSumsSummary + ", because " + rp.leaderSumFallbackReason
	}
	return leaderSumsSummary
}

const leaderSumsSummary = "added by the leader"

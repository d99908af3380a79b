package worker

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/ps/wire"
)

const (
	// oldAllGatherRouteTTL is how long an all-gather route is kept after the leader
	// has replaced its plan and its last chunk has passed. The next plan can
	// arrive while chunks of the previous gradient still need to be forwarded.
	oldAllGatherRouteTTL = 5 * time.Second
	// maxAllGatherRoutes limits the all-gather routes that are kept, including the current plan's. It bounds the
	// number of open connections when plans change quickly.
	maxAllGatherRoutes = 3
)

// An allGatherRoute describes how this worker forwards reduced gradient chunks under one plan. It does not
// depend on the training state, so a worker that has just gone on standby can still forward chunks.
type allGatherRoute struct {
	term, planVersion uint64
	// layout says which workers sum, relay and receive each gradient chunk. It
	// is nil if the leader's plan has no all-reduce.
	layout *api.Exchange
	// selfRank is this worker's rank in the all-reduce (its index in
	// layout.Workers), or −1 if it takes no part.
	selfRank   int
	peers      []mesh.Peer
	lastUsedAt time.Duration
}

// allReducePeers returns the replicas and workers to which an all-reduce layout requires direct connections.
func allReducePeers(cluster string, layout *api.Exchange) (all []mesh.Peer) {
	for _, id := range layout.GetReplicas() {
		all = append(all, mesh.Peer{Name: bus.ReplicaInboxSubject(cluster, id)})
	}
	for _, w := range layout.GetWorkers() {
		if w.GetId() != "" {
			all = append(all, mesh.Peer{Name: bus.WorkerInboxSubject(cluster, w.Id), Address: w.Address})
		}
	}
	return all
}

// currentRoute returns the all-gather route of the current plan, or an empty route before the first plan.
func (m *Machine) currentRoute() *allGatherRoute {
	if len(m.allGatherRoutes) == 0 {
		return &allGatherRoute{}
	}
	return m.allGatherRoutes[len(m.allGatherRoutes)-1]
}

// addRouteForPlan adds the all-gather route of a newly received plan, and updates the direct connections.
func (m *Machine) addRouteForPlan() {
	layout, before := m.plan.allReduceLayout, m.currentRoute()
	r := &allGatherRoute{term: m.outbox.Term, planVersion: m.plan.version, layout: layout, peers: allReducePeers(m.cfg.ClusterName, layout)}
	r.selfRank = slices.IndexFunc(layout.GetWorkers(), func(p *api.Peer) bool { return p.GetId() == m.cfg.WorkerID })
	if m.trainState != nil && len(layout.GetWorkers()) < len(before.layout.GetWorkers()) {
		m.messageLossDetector.NoteSenderLost(m.trainState.Step())
	}
	before.lastUsedAt = m.outbox.Now
	m.allGatherRoutes = slices.DeleteFunc(m.allGatherRoutes, func(old *allGatherRoute) bool {
		return old.layout.GetOwners() == 0 || old.term == r.term && old.planVersion == r.planVersion
	})
	m.allGatherRoutes = append(m.allGatherRoutes[max(0, len(m.allGatherRoutes)-maxAllGatherRoutes+1):], r)
	m.updateDirectPeers()
}

// expireOldestAllGatherRoute drops the oldest all-gather route of an earlier plan once it has been unused
// for oldAllGatherRouteTTL.
func (m *Machine) expireOldestAllGatherRoute() {
	if len(m.allGatherRoutes) > 1 && m.outbox.Now-m.allGatherRoutes[0].lastUsedAt > oldAllGatherRouteTTL {
		m.allGatherRoutes = m.allGatherRoutes[1:]
		m.updateDirectPeers()
	}
}

// updateDirectPeers asks the driver for direct connections to exactly the peers that the all-gather routes
// and the bandwidth probes need, if that list has changed.
func (m *Machine) updateDirectPeers() {
	var all []mesh.Peer
	for _, r := range slices.Backward(m.allGatherRoutes) {
		for _, p := range r.peers {
			if r == m.currentRoute() || !hasPeer(all, p.Name) {
				all = append(all, p)
			}
		}
	}
	for _, p := range m.bandwidthProbe.peers {
		if !hasPeer(all, p.Name) {
			all = append(all, p)
		}
	}
	if !slices.Equal(all, m.wantedDirectPeers) {
		m.wantedDirectPeers = all
		m.outbox.Add(SetDirectPeers{Peers: all})
	}
}

func hasPeer(peers []mesh.Peer, name string) bool {
	return slices.ContainsFunc(peers, func(p mesh.Peer) bool { return p.Name == name })
}

// unreachablePeers returns the peers of the current plan to which the worker has no direct connection. It
// returns at most wire.MaxReportedUnreachablePeers names.
func (m *Machine) unreachablePeers() (names []string) {
	for _, p := range m.currentRoute().peers {
		if len(names) < wire.MaxReportedUnreachablePeers && slices.Contains(m.lastTick.UnreachablePeers, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// relayChunk forwards a reduced chunk whose sender has asked for forwarding. It returns false if the chunk
// belongs to a plan that has not arrived yet.
func (m *Machine) relayChunk(msg bus.Message, header *api.Part) bool {
	i := slices.IndexFunc(m.allGatherRoutes, func(r *allGatherRoute) bool { return r.term == msg.Term && r.planVersion == header.Plan })
	if i < 0 {
		return m.compareWithCurrentPlan(msg.Term, header.Plan) <= 0
	}
	r, owner := m.allGatherRoutes[i], int(header.Owner)
	r.lastUsedAt = m.outbox.Now
	switch {
	case header.Owner >= r.layout.GetOwners():
	case header.Pass == api.Pass_PASS_TO_GROUP:
		m.forwardChunk(r, msg, owner, api.Pass_PASS_NONE, r.receiverRanksForOwner(owner), false)
	default:
		m.routeChunkViaOwner(r, msg, owner, owner)
	}
	return true
}

// routeChunkViaOwner sends a gradient chunk towards its owner, the worker that
// broadcasts it, through the worker with index viaWorkerIndex. If this worker
// is the owner, it sends the chunk to the replicas, to its direct receivers and
// to the relay of each group of workers.
func (m *Machine) routeChunkViaOwner(r *allGatherRoute, msg bus.Message, ownerIndex, viaWorkerIndex int) {
	layout := r.layout
	if viaWorkerIndex == r.selfRank {
		viaWorkerIndex = ownerIndex
	}
	if viaWorkerIndex != r.selfRank {
		m.forwardChunk(r, msg, ownerIndex, api.Pass_PASS_TO_OWNER, []int{viaWorkerIndex}, false)
		return
	}
	m.forwardChunk(r, msg, ownerIndex, api.Pass_PASS_NONE, r.receiverRanksForOwner(ownerIndex), true)
	var relays []int
	for group := range layout.Groups {
		relays = append(relays, wire.ReducingWorkerIndex(layout, group, ownerIndex))
	}
	slices.Sort(relays)
	m.forwardChunk(r, msg, ownerIndex, api.Pass_PASS_TO_GROUP, slices.Compact(relays), false)
}

// receiverRanksForOwner returns the workers to which this worker delivers the gradient
// chunks that the given chunk owner has summed. If the all-reduce has no groups
// of workers, the owner delivers to all workers itself.
func (r *allGatherRoute) receiverRanksForOwner(chunkOwnerIndex int) (workers []int) {
	layout := r.layout
	if len(layout.Groups) == 0 {
		for i := range layout.Workers {
			workers = append(workers, i)
		}
	}
	for group, g := range layout.Groups {
		if wire.ReducingWorkerIndex(layout, group, chunkOwnerIndex) == r.selfRank {
			for _, i := range g.Receivers {
				workers = append(workers, int(i))
			}
		}
	}
	return workers
}

// forwardChunk sends a gradient chunk to the given workers, and optionally to
// the replicas, with this worker as the sender. forwarding tells the receivers
// whether to forward the chunk further.
func (m *Machine) forwardChunk(r *allGatherRoute, msg bus.Message, ownerIndex int, forwarding api.Pass, workers []int, includeReplicas bool) {
	var to []string
	if includeReplicas {
		for _, id := range r.layout.Replicas {
			to = append(to, bus.ReplicaInboxSubject(m.cfg.ClusterName, id))
		}
	}
	for _, i := range workers {
		if id := wire.WorkerIDAtIndex(r.layout, i); id != "" && i != r.selfRank {
			to = append(to, bus.WorkerInboxSubject(m.cfg.ClusterName, id))
		}
	}
	if len(to) == 0 {
		return
	}
	p := msg.GetPart()
	forwarded := &api.Part{RecipeHash: p.RecipeHash, Step: p.Step, Chain: p.Chain, Plan: p.Plan, First: p.First, Pass: forwarding, Owner: uint32(ownerIndex)}
	msg.Envelope = &api.Envelope{Body: &api.Envelope_Part{Part: forwarded}, Term: msg.Term, Job: msg.Job, From: m.cfg.WorkerID, Bf16: msg.Bf16, Exact: msg.Exact}
	msg.Buffer.Retain()
	m.outbox.Add(SendDirect{Step: int(p.Step), To: to, Message: msg})
}

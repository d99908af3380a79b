package worker

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/ps/wire"
)

const (
	// routeLingers is how long the route of an all-reduce outlives its plan and its last part. The next
	// plan arrives while the last gradient still travels.
	routeLingers = 5 * time.Second
	maxRoutes    = 3
)

// route is the way of parts through this worker under one plan. It needs no state, so a worker that
// has just become a spare still passes parts on.
type route struct {
	term, version uint64
	layout        *api.Exchange // nil if the plan has none
	self          int           // among the layout's workers, or −1
	peers         []mesh.Peer
	usedAt        time.Duration
}

// peers returns the processes to which a plan's worker connects.
func peers(cluster string, x *api.Exchange) (all []mesh.Peer) {
	for _, id := range x.GetReplicas() {
		all = append(all, mesh.Peer{Name: bus.ReplicaInbox(cluster, id)})
	}
	for _, w := range x.GetWorkers() {
		if w.GetId() != "" {
			all = append(all, mesh.Peer{Name: bus.WorkerInbox(cluster, w.Id), Address: w.Address})
		}
	}
	return all
}

// route returns the route of the current plan.
func (m *Machine) route() *route {
	if len(m.routes) == 0 {
		return &route{}
	}
	return m.routes[len(m.routes)-1]
}

// reroute begins the route of the current plan.
func (m *Machine) reroute() {
	x, before := m.plan.exchange, m.route()
	r := &route{term: m.out.Term, version: m.plan.version, layout: x, peers: peers(m.cfg.Cluster, x)}
	r.self = slices.IndexFunc(x.GetWorkers(), func(p *api.Peer) bool { return p.GetId() == m.cfg.Self })
	if m.keeper != nil && len(x.GetWorkers()) < len(before.layout.GetWorkers()) {
		m.missing.NoteSenderLost(m.keeper.Step())
	}
	before.usedAt = m.out.Now
	m.routes = slices.DeleteFunc(m.routes, func(old *route) bool {
		return old.layout.GetOwners() == 0 || old.term == r.term && old.version == r.version
	})
	m.routes = append(m.routes[max(0, len(m.routes)-maxRoutes+1):], r)
	m.connect()
}

// endRoutes forgets the routes of earlier plans that have lingered for long enough.
func (m *Machine) endRoutes() {
	if len(m.routes) > 1 && m.out.Now-m.routes[0].usedAt > routeLingers {
		m.routes = m.routes[1:]
		m.connect()
	}
}

// connect keeps a connection to each peer of a route or of a bandwidth probe.
func (m *Machine) connect() {
	var all []mesh.Peer
	for _, r := range slices.Backward(m.routes) {
		for _, p := range r.peers {
			if r == m.route() || !hasPeer(all, p.Name) {
				all = append(all, p)
			}
		}
	}
	for _, p := range m.probing.peers {
		if !hasPeer(all, p.Name) {
			all = append(all, p)
		}
	}
	if !slices.Equal(all, m.peers) {
		m.peers = all
		m.out.Add(Connect{Peers: all})
	}
}

func hasPeer(all []mesh.Peer, name string) bool {
	return slices.ContainsFunc(all, func(p mesh.Peer) bool { return p.Name == name })
}

// unreached returns the first peers of the current route to which there is no connection.
func (m *Machine) unreached() (names []string) {
	for _, p := range m.route().peers {
		if len(names) < wire.MaxUnreachablePeers && slices.Contains(m.links.Unreached, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// relay passes on a part that asks for it. It reports false if the part has overtaken its plan.
func (m *Machine) relay(msg bus.Message, p *api.Part) bool {
	i := slices.IndexFunc(m.routes, func(r *route) bool { return r.term == msg.Term && r.version == p.Plan })
	if i < 0 {
		return m.newer(msg.Term, p.Plan) <= 0
	}
	r, owner := m.routes[i], int(p.Owner)
	r.usedAt = m.out.Now
	switch {
	case p.Owner >= r.layout.GetOwners():
	case p.Pass == api.Pass_PASS_TO_GROUP:
		m.passOn(r, msg, owner, api.Pass_PASS_NONE, r.receivers(owner), false)
	default:
		m.passUp(r, msg, owner, owner)
	}
	return true
}

// passUp sends a part towards an owner, by way of the worker via. The owner sends it to all.
func (m *Machine) passUp(r *route, msg bus.Message, owner, via int) {
	x := r.layout
	if via == r.self {
		via = owner
	}
	if via != r.self {
		m.passOn(r, msg, owner, api.Pass_PASS_TO_OWNER, []int{via}, false)
		return
	}
	m.passOn(r, msg, owner, api.Pass_PASS_NONE, r.receivers(owner), true)
	var relays []int
	for group := range x.Groups {
		relays = append(relays, wire.Adder(x, group, owner))
	}
	slices.Sort(relays)
	m.passOn(r, msg, owner, api.Pass_PASS_TO_GROUP, slices.Compact(relays), false)
}

// receivers returns the workers that get an owner's parts from this one. Without groups the owner
// serves all.
func (r *route) receivers(owner int) (workers []int) {
	x := r.layout
	if len(x.Groups) == 0 {
		for i := range x.Workers {
			workers = append(workers, i)
		}
	}
	for group, g := range x.Groups {
		if wire.Adder(x, group, owner) == r.self {
			for _, i := range g.Receivers {
				workers = append(workers, int(i))
			}
		}
	}
	return workers
}

// passOn sends a part in this worker's name to other workers, and perhaps to the replicas.
func (m *Machine) passOn(r *route, msg bus.Message, owner int, pass api.Pass, workers []int, replicas bool) {
	var to []string
	if replicas {
		for _, id := range r.layout.Replicas {
			to = append(to, bus.ReplicaInbox(m.cfg.Cluster, id))
		}
	}
	for _, i := range workers {
		if id := wire.Name(r.layout, i); id != "" && i != r.self {
			to = append(to, bus.WorkerInbox(m.cfg.Cluster, id))
		}
	}
	if len(to) == 0 {
		return
	}
	p := msg.GetPart()
	own := &api.Part{RecipeHash: p.RecipeHash, Step: p.Step, Chain: p.Chain, Plan: p.Plan, First: p.First, Pass: pass, Owner: uint32(owner)}
	msg.Envelope = &api.Envelope{Body: &api.Envelope_Part{Part: own}, Term: msg.Term, Job: msg.Job, From: m.cfg.Self, Bf16: msg.Bf16, Exact: msg.Exact}
	msg.Buffer.Retain()
	m.out.Add(SendDirect{Step: int(p.Step), To: to, Message: msg})
}

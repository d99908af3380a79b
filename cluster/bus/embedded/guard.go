package embedded

import (
	"crypto/tls"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"convoy/cluster/bus"
	"convoy/cluster/port"
	"convoy/keys"
)

const handshakeSeconds = 10

// TLS cannot continue a write after its deadline. So with keys, a deadline must cover a whole
// write of up to 64 MB. That of routes stays short, because nothing else bounds their queues.
const (
	clientWrite = 5 * time.Minute
	routeWrite  = 2 * routeStall
)

// guard admits the connections of one nats-server by their keys.
type guard struct {
	ring   *keys.Ring
	server *server.Server
	stale  chan struct{} // gets a value when the key of a route's other side has ended

	// The values stop the watches over the keys.
	mu      sync.Mutex
	clients map[uint64]func() // by connection
	routes  map[string]func() // by certificate
}

// newGuard makes a server with these options demand keys.
func newGuard(ring *keys.Ring, o *server.Options) *guard {
	g := &guard{ring: ring, stale: make(chan struct{}, 1), clients: map[uint64]func(){}, routes: map[string]func(){}}
	o.TLSConfig, o.CustomClientAuthentication = ring.Config(keys.Coordinator, keys.Worker), g
	o.TLSTimeout, o.AuthTimeout, o.WriteDeadline = handshakeSeconds, handshakeSeconds, clientWrite
	o.NoHeaderSupport = true // a header can make the server publish a trace
	if o.Cluster.Name != "" {
		o.Cluster.TLSConfig, o.Cluster.TLSTimeout, o.Cluster.WriteDeadline = port.Route.Of(ring.Config(keys.Coordinator)), handshakeSeconds, routeWrite
		o.Cluster.TLSConfig.VerifyConnection = g.checkRoute
	}
	return g
}

// Check admits a client. A worker gives its ID as the user's name, because permissions cannot
// match the beginning of a token.
func (g *guard) Check(c server.ClientAuthentication) bool {
	state := c.GetTLSConnectionState()
	if state == nil {
		from := c.RemoteAddress()
		return from != nil && from.Network() == "pipe" // see Server.Pipe
	}
	who, err := g.ring.Check(state.PeerCertificates, keys.Coordinator, keys.Worker)
	if err != nil {
		return false
	}
	if who.Role == keys.Worker {
		id := c.GetOpts().Username
		if bus.CheckName(id) != nil || !who.Covers(id) {
			return false
		}
		publish, subscribe := bus.WorkerSubjects(id)
		c.RegisterUser(&server.User{Username: id, Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Allow: publish}, Subscribe: &server.SubjectPermission{Allow: subscribe},
		}})
	}
	g.watchClient(c.GetID(), state)
	return true
}

func (g *guard) watchClient(id uint64, state *tls.ConnectionState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for old, stop := range g.clients { // the server does not report the end of a connection
		if old == id || g.server.GetClient(old) == nil {
			stop()
			delete(g.clients, old)
		}
	}
	g.clients[id] = g.ring.Watch(state.PeerCertificates, func() {
		go func() { _ = g.server.DisconnectClientByID(id) }() // it may have left
	})
}

func (g *guard) checkRoute(state tls.ConnectionState) error {
	if _, err := g.ring.Check(state.PeerCertificates, keys.Coordinator); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if serial := state.PeerCertificates[0].SerialNumber.String(); g.routes[serial] == nil {
		g.routes[serial] = g.ring.Watch(state.PeerCertificates, func() {
			select {
			case g.stale <- struct{}{}:
			default:
			}
		})
	}
	return nil
}

// release stops all watches, after the server has ended.
func (g *guard) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, stop := range g.clients {
		stop()
	}
	for _, stop := range g.routes {
		stop()
	}
}

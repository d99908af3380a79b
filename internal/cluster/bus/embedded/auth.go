package embedded

import (
	"crypto/tls"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/port"
	"convoy/keys"
)

// handshakeTimeoutSeconds limits the TLS handshake and the authentication of a NATS connection. It must
// allow for slow links, but keeps an unauthenticated caller from holding a connection for long.
const handshakeTimeoutSeconds = 10

// These write deadlines replace the stall timeouts when the NATS server uses TLS. A TLS write cannot be
// resumed after its deadline, so the deadline must cover a complete write of up to 64 MB. The deadline
// for routes to other servers stays short, because a route's queue has no limit of its own.
const (
	tlsClientWriteTimeout = 5 * time.Minute
	tlsRouteWriteTimeout  = 2 * routeWriteStallTimeout
)

// tlsCertAuthenticator authenticates the clients and routes of one NATS server by their TLS certificates, and
// watches those certificates for revocation and expiry. The server's goroutines call it concurrently.
type tlsCertAuthenticator struct {
	ring                 *keys.Ring
	server               *server.Server
	routeCertInvalidated chan struct{} // signalled when the certificate of a connected NATS server is revoked or expires

	// mu guards the two maps. Each map value is a function that stops watching one certificate.
	mu                           sync.Mutex
	cancelCertWatchByClientID    map[uint64]func() // keyed by the NATS server's connection ID
	cancelRouteWatchByCertSerial map[string]func() // keyed by the serial number of the other server's certificate
}

// newTLSCertAuthenticator returns an authenticator, and changes the server options o so that all clients and
// routes must use mutual TLS.
func newTLSCertAuthenticator(ring *keys.Ring, o *server.Options) *tlsCertAuthenticator {
	a := &tlsCertAuthenticator{ring: ring, routeCertInvalidated: make(chan struct{}, 1), cancelCertWatchByClientID: map[uint64]func(){}, cancelRouteWatchByCertSerial: map[string]func(){}}
	o.TLSConfig, o.CustomClientAuthentication = ring.Config(keys.Coordinator, keys.Worker), a
	o.TLSTimeout, o.AuthTimeout, o.WriteDeadline = handshakeTimeoutSeconds, handshakeTimeoutSeconds, tlsClientWriteTimeout
	o.NoHeaderSupport = true // with a trace header, a client could make the server publish on its behalf
	if o.Cluster.Name != "" {
		o.Cluster.TLSConfig, o.Cluster.TLSTimeout, o.Cluster.WriteDeadline = port.NATSRoute.SetALPN(ring.Config(keys.Coordinator)), handshakeTimeoutSeconds, tlsRouteWriteTimeout
		o.Cluster.TLSConfig.VerifyConnection = a.verifyRouteCert
	}
	return a
}

// Check implements server.Authentication. It accepts in-process clients, and clients with a valid
// coordinator or worker certificate. A worker is restricted to its own subjects.
//
// A worker sends its ID as the NATS user name. The certificate alone is not enough, because it covers all
// IDs with a common prefix, and NATS permissions cannot match a prefix of a subject token.
func (a *tlsCertAuthenticator) Check(c server.ClientAuthentication) bool {
	state := c.GetTLSConnectionState()
	if state == nil {
		from := c.RemoteAddress()
		return from != nil && from.Network() == "pipe" // only an in-process client (see Server.DialInProcess) may connect without TLS
	}
	who, err := a.ring.Check(state.PeerCertificates, keys.Coordinator, keys.Worker)
	if err != nil {
		return false
	}
	if who.Role == keys.Worker {
		id := c.GetOpts().Username
		if bus.CheckName(id) != nil || !who.Covers(id) {
			return false
		}
		publish, subscribe := bus.SubjectsAllowedForWorker(id)
		c.RegisterUser(&server.User{Username: id, Permissions: &server.Permissions{
			Publish: &server.SubjectPermission{Allow: publish}, Subscribe: &server.SubjectPermission{Allow: subscribe},
		}})
	}
	a.watchClientCertValidity(c.GetID(), state)
	return true
}

// watchClientCertValidity arranges for a NATS client to be disconnected when its certificate is revoked
// or expires.
func (a *tlsCertAuthenticator) watchClientCertValidity(id uint64, state *tls.ConnectionState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for old, stop := range a.cancelCertWatchByClientID { // drop the watches of closed connections, which nats-server does not report
		if old == id || a.server.GetClient(old) == nil {
			stop()
			delete(a.cancelCertWatchByClientID, old)
		}
	}
	a.cancelCertWatchByClientID[id] = a.ring.Watch(state.PeerCertificates, func() {
		go func() { _ = a.server.DisconnectClientByID(id) }() // the client may already have disconnected
	})
}

func (a *tlsCertAuthenticator) verifyRouteCert(state tls.ConnectionState) error {
	if _, err := a.ring.Check(state.PeerCertificates, keys.Coordinator); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if serial := state.PeerCertificates[0].SerialNumber.String(); a.cancelRouteWatchByCertSerial[serial] == nil {
		a.cancelRouteWatchByCertSerial[serial] = a.ring.Watch(state.PeerCertificates, func() {
			select {
			case a.routeCertInvalidated <- struct{}{}:
			default:
			}
		})
	}
	return nil
}

// cancelCertWatches stops watching all certificates for revocation. Call it after the NATS server has
// stopped.
func (a *tlsCertAuthenticator) cancelCertWatches() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, stop := range a.cancelCertWatchByClientID {
		stop()
	}
	for _, stop := range a.cancelRouteWatchByCertSerial {
		stop()
	}
}

package keys

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"convoy/internal/system/lobby"
)

// Config returns the mutual TLS configuration for either side of a connection to a holder of one of
// the roles. It follows renewals and revocations, but only for new connections: see Watch.
func (r *Ring) Config(roles ...Role) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.own.Load(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return r.own.Load(), nil },
		// Both sides check the chain and its role in place of a host name.
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := r.Check(s.PeerCertificates, roles...)
			return err
		},
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
}

// Conn is a connection that ends when the other side's key is revoked or expires.
type Conn struct {
	*tls.Conn
	Peer Identity
	stop func()
}

// Close ends the connection without TLS's close_notify alert, which would block on a saturated
// link. All protocols above it frame their messages, so they notice truncation.
func (c *Conn) Close() error {
	c.stop()
	return c.NetConn().Close()
}

const handshakeLimit = 10 * time.Second

// Handshake completes tls.Client or tls.Server with a Config of r. After an error, c is closed.
// A client learns with its first Read that the server has refused it.
func (r *Ring) Handshake(ctx context.Context, c *tls.Conn) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeLimit)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		hangUp(c.NetConn())
		if errors.As(err, new(tls.RecordHeaderError)) {
			err = ErrPlain
		}
		return nil, err
	}
	lobby.Leave(c)
	chain := c.ConnectionState().PeerCertificates
	return &Conn{c, identityOf(chain[0]), r.Watch(chain, func() { hangUp(c.NetConn()) })}, nil
}

// ErrPlain means that the other side does not speak TLS.
var ErrPlain = errors.New("the other side has no key: give --insecure to all processes of a cluster, or to none")

func hangUp(c net.Conn) { _ = c.Close() } // it may be closed already

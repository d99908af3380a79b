package bus

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/zap"

	"convoy/keys"
)

// errUntrustedServer marks a TLS handshake in which the server did not present a valid coordinator
// certificate of this cluster.
var errUntrustedServer = errors.New("check the server")

// SkipTLSHandshake tells nats.go not to start TLS itself if the cluster uses keys, because natsLink.Dial
// has already done the handshake.
func (l *natsLink) SkipTLSHandshake() bool { return l.opts.TLSKeys != nil }

// upgradeToTLS reads the NATS server's plain-text greeting (its INFO line), and then performs the TLS
// handshake. nats.go could do both, but it would keep the connection open after the server's
// certificate is revoked.
func (l *natsLink) upgradeToTLS(s *socket) (net.Conn, error) {
	if err := s.SetReadDeadline(time.Now().Add(l.dialer.Timeout)); err != nil { // nats.go clears this deadline after connecting
		return nil, err
	}
	greeting, err := bufio.NewReader(s).ReadSlice('\n')
	if err != nil {
		return nil, fmt.Errorf("read the server's greeting: %w", err)
	}
	if !bytes.Contains(greeting, []byte(`"tls_required":true`)) {
		return nil, l.recordAuthError(keys.ErrPlain)
	}
	return l.handshakeWithServer(s, s, tls.Client, func() []byte { return greeting })
}

// handshakeWithServer performs the TLS handshake over raw, which is the socket s or a wrapper of it. The
// returned connection first replays the NATS greeting to nats.go. greeting is called only after the
// handshake, because a relayed server's greeting arrives during the handshake.
func (l *natsLink) handshakeWithServer(s *socket, raw net.Conn, side TLSClientOrServerFunc, greeting func() []byte) (net.Conn, error) {
	conn, err := HandshakeTLS(s.ctx, raw, side, l.opts.TLSKeys, keys.Coordinator)
	if errors.As(err, new(net.Error)) || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return nil, err
	} else if err != nil {
		return nil, l.recordAuthError(fmt.Errorf("%w: %w", errUntrustedServer, err))
	}
	context.AfterFunc(s.ctx, func() { _ = conn.Close() }) // closing also stops the revocation watch on the server's certificate
	return greetingReplayConn{conn, io.MultiReader(bytes.NewReader(greeting()), conn), l}, nil
}

// greetingReplayConn is a TLS connection whose Read first returns the NATS server's greeting. The
// greeting was consumed before the TLS handshake ended, but nats.go expects to read it.
type greetingReplayConn struct {
	net.Conn
	reader io.Reader
	link   *natsLink
}

func (c greetingReplayConn) Read(b []byte) (int, error) {
	n, err := c.reader.Read(b)
	if errors.Is(err, errOwnKeyRejectedByPeer) {
		err = c.link.recordAuthError(err)
	}
	return n, err
}

// recordAuthError stores, logs and returns a TLS authentication error. Without this log line, nats.go
// would retry the connection silently.
func (l *natsLink) recordAuthError(err error) error {
	l.lastAuthErr.Store(&err)
	if _, allowed := l.authErrLogLimiter.allow(); allowed {
		l.opts.Log.Warn("no connection to NATS", zap.Error(err))
	}
	return err
}

// explainDialFailure returns the error for a Dial that has timed out, with advice for the user. The error
// wraps errNoServerResponded if retrying may help.
func (n *NATS) explainDialFailure() error {
	for _, l := range []*natsLink{n.controlLink, n.bulkLink} {
		if err := l.lastAuthErr.Load(); err != nil && l.hasOtherRelaysToTry(*err) {
			return fmt.Errorf("%w within %v: start a coordinator at one of the addresses that do not answer; at another: %w", errNoServerResponded, n.opts.DialTimeout, *err)
		} else if err != nil {
			return *err
		}
	}
	err := n.lastConnectError()
	if unknown, is := errors.AsType[*tls.CertificateVerificationError](err); is && slices.Contains(unknown.UnverifiedCertificates[0].DNSNames, "coordinator.convoy") {
		return errors.New("the server needs a key: leave out --insecure, and beyond loopback name this process's folder from `coordinator keys add` with --tls")
	}
	if n.opts.TLSKeys != nil && errors.Is(err, nats.ErrAuthorization) {
		return fmt.Errorf("the server does not let %v call itself %q: correct --id, and remove user and password from --nats", n.opts.TLSKeys.Self(), n.opts.WorkerID)
	}
	switch _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); {
	case errors.Is(err, nats.ErrAuthorization):
		return errors.New("the server refuses user and password, or wants them: correct them in --nats")
	case untrusted || errors.Is(err, nats.ErrSecureConnWanted) || errors.Is(err, nats.ErrNoInfoReceived):
		return fmt.Errorf("%s: correct --nats, or the server's settings", RedactCredentials(err.Error()))
	}
	remedy := "start nats-server there or give another address"
	if n.opts.RelayAddresses != nil {
		remedy = "start a coordinator there, and let its port through the firewall"
	}
	return fmt.Errorf("%w within %v (%s): %s", errNoServerResponded, n.opts.DialTimeout, RedactCredentials(err.Error()), remedy)
}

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

// errDistrusted says that a server has not shown a coordinator's key of this cluster.
var errDistrusted = errors.New("check the server")

// SkipTLSHandshake tells nats.go that Dial has done the handshake.
func (l *link) SkipTLSHandshake() bool { return l.opts.Keys != nil }

// upgrade reads the server's greeting, which NATS sends in plain text, and starts TLS. nats.go
// could do that too, but would keep the connection after the server's key is revoked.
func (l *link) upgrade(s *socket) (net.Conn, error) {
	if err := s.SetReadDeadline(time.Now().Add(l.dialer.Timeout)); err != nil { // nats.go resets it
		return nil, err
	}
	greeting, err := bufio.NewReader(s).ReadSlice('\n')
	if err != nil {
		return nil, fmt.Errorf("read the server's greeting: %w", err)
	}
	if !bytes.Contains(greeting, []byte(`"tls_required":true`)) {
		return nil, l.deny(keys.ErrPlain)
	}
	return l.secure(s, s, tls.Client, func() []byte { return greeting })
}

// secure shakes hands over raw, which reads from s. greeting is called after that.
func (l *link) secure(s *socket, raw net.Conn, side Side, greeting func() []byte) (net.Conn, error) {
	conn, err := Secure(s.ctx, raw, side, l.opts.Keys, keys.Coordinator)
	if errors.As(err, new(net.Error)) || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return nil, err
	} else if err != nil {
		return nil, l.deny(fmt.Errorf("%w: %w", errDistrusted, err))
	}
	context.AfterFunc(s.ctx, func() { _ = conn.Close() }) // releases the watch over the server's key
	return upgraded{conn, io.MultiReader(bytes.NewReader(greeting()), conn), l}, nil
}

// upgraded repeats the greeting for nats.go.
type upgraded struct {
	net.Conn
	in   io.Reader
	link *link
}

func (u upgraded) Read(b []byte) (int, error) {
	n, err := u.in.Read(b)
	if errors.Is(err, errKeyRefused) {
		err = u.link.deny(err)
	}
	return n, err
}

// deny records and returns an error that keys have caused. nats.go would retry without a word.
func (l *link) deny(err error) error {
	l.denial.Store(&err)
	if _, now := l.denials.pass(); now {
		l.opts.Log.Warn("no connection to NATS", zap.Error(err))
	}
	return err
}

// unreached explains why Dial has no connection.
func (n *NATS) unreached() error {
	for _, l := range []*link{n.control, n.bulk} {
		if err := l.denial.Load(); err != nil && l.awaitsOthers(*err) {
			return fmt.Errorf("%w within %v: start a coordinator at one of the addresses that do not answer; at another: %w", errAbsent, n.opts.Timeout, *err)
		} else if err != nil {
			return *err
		}
	}
	err := n.lastError()
	if unknown, is := errors.AsType[*tls.CertificateVerificationError](err); is && slices.Contains(unknown.UnverifiedCertificates[0].DNSNames, "coordinator.convoy") {
		return errors.New("the server needs a key: name this process's folder from `coordinator keys add` with --tls")
	}
	if n.opts.Keys != nil && errors.Is(err, nats.ErrAuthorization) {
		return fmt.Errorf("the server does not let %v call itself %q: correct --id, and remove user and password from --nats", n.opts.Keys.Self(), n.opts.Worker)
	}
	switch _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); {
	case errors.Is(err, nats.ErrAuthorization):
		return errors.New("the server refuses user and password, or wants them: correct them in --nats")
	case untrusted || errors.Is(err, nats.ErrSecureConnWanted) || errors.Is(err, nats.ErrNoInfoReceived):
		return fmt.Errorf("%s: correct --nats, or the server's settings", Redact(err.Error()))
	}
	remedy := "start nats-server there or give another address"
	if n.opts.Through != nil {
		remedy = "start a coordinator there, and let its port through the firewall"
	}
	return fmt.Errorf("%w within %v (%s): %s", errAbsent, n.opts.Timeout, Redact(err.Error()), remedy)
}

package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strconv"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"convoy/internal/system/host"
	"convoy/keys"
)

// gRPC keeps only the text of these errors, and keyTrouble recognises them by the word "key".
var (
	errNeedsKey = errors.New("it needs a key, or is not a coordinator: ask the cluster's owner for a token from `coordinator token create --role user`, and use `coordinator login`; " +
		"or name your key's folder with --tls or " + keys.Variable + " (on a coordinator with tokens that is key in its data folder: --tls convoy-data/key); " +
		"for your own cluster, check the port, and use its account and its " + keys.ConfigVariable)
	errOtherAccount = errors.New("the server has no key and may belong to another account, so nothing was sent to it: " +
		"check the address, or set " + keys.InsecureVariable + "=true if you trust all users of this machine")
)

// localSecurity secures the connections of a client that was given no key. Any account can listen on
// loopback, so there the client trusts only a server that has this account's keys, or a server without
// TLS that this account or root has started. Other addresses get no TLS.
type localSecurity struct {
	credentials.TransportCredentials // without TLS

	dial           func(context.Context, string) (net.Conn, error)
	trustsEveryone bool                       // see Options.Insecure
	accepted       atomic.Pointer[accountKey] // nil until a server has shown a key of this account
}

// accountKey is the key of this account's admin, with the authority that has issued it.
type accountKey struct {
	authority *keys.Authority
	ring      *keys.Ring
}

func newLocalSecurity(dial func(context.Context, string) (net.Conn, error), trustsEveryone bool) *localSecurity {
	byVariable, _ := strconv.ParseBool(os.Getenv(keys.InsecureVariable)) // anything else means false
	return &localSecurity{TransportCredentials: insecure.NewCredentials(), dial: dial, trustsEveryone: trustsEveryone || byVariable}
}

func (s *localSecurity) Clone() credentials.TransportCredentials { return s }

// ClientHandshake tries TLS first, and dials again if it may continue without TLS.
func (s *localSecurity) ClientHandshake(ctx context.Context, name string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	server, isTCP := raw.RemoteAddr().(*net.TCPAddr)
	if !isTCP || !server.IP.IsLoopback() {
		return s.TransportCredentials.ClientHandshake(ctx, name, raw)
	}
	conn, info, err := s.handshakeAsAccount(ctx, name, raw)
	mayTryPlain := errors.Is(err, keys.ErrPlain) || errors.Is(err, errNeedsKey) && s.trustsEveryone
	if !mayTryPlain {
		return conn, info, err
	}
	if raw, err = s.dial(ctx, server.String()); err != nil {
		return nil, nil, err
	}
	if !s.trustsEveryone && !host.IsOwnSocket(server.AddrPort()) {
		_ = raw.Close() // nothing was written
		return nil, nil, errOtherAccount
	}
	return s.TransportCredentials.ClientHandshake(ctx, name, raw)
}

// handshakeAsAccount closes raw if it fails. It looks for the account's authority at each attempt,
// because the client may have started before the first server, which creates it.
func (s *localSecurity) handshakeAsAccount(ctx context.Context, name string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	key, err := s.openKey()
	if errors.Is(err, keys.ErrNoAccountAuthority) {
		err = errNeedsKey
	}
	if err != nil {
		return nil, nil, probeTLS(ctx, raw, err)
	}
	conn, info, err := key.ring.Credentials(nil).ClientHandshake(ctx, name, raw)
	if errors.Is(err, keys.ErrOtherAuthority) {
		return nil, nil, errNeedsKey
	} else if err == nil {
		s.accepted.Store(key)
	}
	return conn, info, err
}

func (s *localSecurity) openKey() (*accountKey, error) {
	if key := s.accepted.Load(); key != nil {
		return key, nil
	}
	authority, err := keys.ThisAccount().OpenAuthority()
	if err != nil {
		return nil, err
	}
	ring, err := authority.LocalKey(keys.AccountAdmin())
	return &accountKey{authority, ring}, err
}

// probeTLS returns ifTLS if the server speaks TLS, and keys.ErrPlain if it does not. It closes raw.
func probeTLS(ctx context.Context, raw net.Conn, ifTLS error) error {
	defer func() { _ = raw.Close() }() // it has carried no data
	err := tls.Client(raw, &tls.Config{
		InsecureSkipVerify: true, // VerifyConnection refuses every server
		VerifyConnection:   func(tls.ConnectionState) error { return ifTLS },
	}).HandshakeContext(ctx)
	if errors.As(err, new(tls.RecordHeaderError)) {
		return keys.ErrPlain
	}
	return err
}

func (c *Client) credentials() credentials.TransportCredentials {
	if c.local != nil {
		return c.local
	}
	return c.keys.Credentials(nil)
}

// Key returns Options.Keys or the login's key, or else this account's key once a coordinator with the account's keys has
// answered. It returns nil for a cluster without keys.
func (c *Client) Key() *keys.Ring {
	if c.local == nil {
		return c.keys
	}
	if key := c.local.accepted.Load(); key != nil {
		return key.ring
	}
	return nil
}

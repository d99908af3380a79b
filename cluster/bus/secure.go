package bus

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"convoy/keys"
)

// recordBatch is how many bytes of TLS records share a system call. crypto/tls would make one
// for each record of 16 kB.
const recordBatch = 128 << 10

// SecureConn is a TLS connection for floats. Its writes must not overlap.
type SecureConn struct {
	*keys.Conn
	records *records
}

// Side is tls.Client or tls.Server.
type Side func(net.Conn, *tls.Config) *tls.Conn

// Secure shakes hands with a holder of one of the roles. After an error, raw is closed.
func Secure(ctx context.Context, raw net.Conn, side Side, ring *keys.Ring, roles ...keys.Role) (*SecureConn, error) {
	r := &records{Conn: raw}
	conn, err := ring.Handshake(ctx, side(r, ring.Config(roles...)))
	if err != nil {
		return nil, err
	}
	r.in = bufio.NewReaderSize(raw, recordBatch)
	return &SecureConn{conn, r}, nil
}

var errKeyRefused = errors.New("the other side refuses this key, which is revoked, has expired or has another role: see its log, and join again with a token or make a new key with `coordinator keys add`")

func (c *SecureConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if alert, is := errors.AsType[*net.OpError](err); is && alert.Err.Error() == "tls: bad certificate" { // its type is not exported
		err = errKeyRefused
	}
	return n, err
}

func (c *SecureConn) Write(b []byte) (int, error) {
	if err := c.WriteParts(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// WriteParts writes all parts with few system calls.
func (c *SecureConn) WriteParts(parts ...[]byte) error {
	err := c.records.gather(true)
	for i := 0; i < len(parts) && err == nil; i++ {
		_, err = c.Conn.Write(parts[i])
	}
	return cmp.Or(err, c.records.gather(false))
}

// records buffers the connection below TLS.
type records struct {
	net.Conn
	in *bufio.Reader // nil during the handshake, so that strangers cost little memory

	mu        sync.Mutex // TLS also writes while it reads
	gathering bool
	out       []byte
}

func (r *records) Read(b []byte) (int, error) {
	if r.in == nil {
		return r.Conn.Read(b)
	}
	return r.in.Read(b)
}

func (r *records) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.out = append(r.out, b...)
	return len(b), r.flushIfDue()
}

func (r *records) gather(on bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gathering = on
	return r.flushIfDue()
}

func (r *records) flushIfDue() error {
	if len(r.out) == 0 || r.gathering && len(r.out) < recordBatch {
		return nil
	}
	_, err := r.Conn.Write(r.out)
	r.out = r.out[:0]
	return err
}

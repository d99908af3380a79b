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

// tlsRecordBatchBytes is how many bytes of TLS records are read or written in one system call. Without
// batching, crypto/tls makes one system call for each 16 kB record. A larger batch costs more buffer
// memory for every connection.
const tlsRecordBatchBytes = 128 << 10

// SecureConn is a mutually authenticated TLS connection for bulk data. It batches TLS records to save
// system calls. Callers must not write to it concurrently.
type SecureConn struct {
	*keys.Conn
	batcher *tlsRecordBatcher
}

// TLSClientOrServerFunc selects the client or the server side of a TLS handshake. It is tls.Client
// or tls.Server.
type TLSClientOrServerFunc func(net.Conn, *tls.Config) *tls.Conn

// HandshakeTLS performs a mutual TLS handshake on raw, and requires that the peer's certificate has one of
// the given roles. If the handshake fails, raw is closed.
func HandshakeTLS(ctx context.Context, raw net.Conn, side TLSClientOrServerFunc, ring *keys.Ring, allowedPeerRoles ...keys.Role) (*SecureConn, error) {
	r := &tlsRecordBatcher{Conn: raw}
	conn, err := ring.Handshake(ctx, side(r, ring.Config(allowedPeerRoles...)))
	if err != nil {
		return nil, err
	}
	r.readBuffer = bufio.NewReaderSize(raw, tlsRecordBatchBytes)
	return &SecureConn{conn, r}, nil
}

var errOwnKeyRejectedByPeer = errors.New("the other side refuses this key, which is revoked, has expired or has another role: see its log, and join again with a token or make a new key with `coordinator keys add`")

// Read reads decrypted bytes. It translates the peer's "bad certificate" alert into an error that tells
// the user how to get a valid key.
func (c *SecureConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if alert, is := errors.AsType[*net.OpError](err); is && alert.Err.Error() == "tls: bad certificate" { // crypto/tls does not export its alert type, so compare the text
		err = errOwnKeyRejectedByPeer
	}
	return n, err
}

func (c *SecureConn) Write(b []byte) (int, error) {
	if err := c.WriteParts(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// WriteParts encrypts and writes the byte slices in order, and batches their TLS records into few system
// calls. It is the TLS counterpart of writev.
func (c *SecureConn) WriteParts(parts ...[]byte) error {
	err := c.batcher.setBatching(true)
	for i := 0; i < len(parts) && err == nil; i++ {
		_, err = c.Conn.Write(parts[i])
	}
	return cmp.Or(err, c.batcher.setBatching(false))
}

// tlsRecordBatcher sits between crypto/tls and the TCP connection. It buffers reads and writes, so that
// several TLS records share one system call.
type tlsRecordBatcher struct {
	net.Conn
	readBuffer *bufio.Reader // nil until the handshake succeeds, so unauthenticated peers cost little memory

	mu          sync.Mutex // guards batching and writeBuffer, because crypto/tls may also write during a Read
	batching    bool       // while true, writes collect in writeBuffer until a batch is full
	writeBuffer []byte
}

func (r *tlsRecordBatcher) Read(b []byte) (int, error) {
	if r.readBuffer == nil {
		return r.Conn.Read(b)
	}
	return r.readBuffer.Read(b)
}

func (r *tlsRecordBatcher) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeBuffer = append(r.writeBuffer, b...)
	return len(b), r.flushIfFullOrNotBatching()
}

func (r *tlsRecordBatcher) setBatching(on bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.batching = on
	return r.flushIfFullOrNotBatching()
}

func (r *tlsRecordBatcher) flushIfFullOrNotBatching() error {
	if len(r.writeBuffer) == 0 || r.batching && len(r.writeBuffer) < tlsRecordBatchBytes {
		return nil
	}
	_, err := r.Conn.Write(r.writeBuffer)
	r.writeBuffer = r.writeBuffer[:0]
	return err
}

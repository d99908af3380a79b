package port

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"convoy/internal/system/lobby"
)

const (
	// handshakeBufferBytes is the size of a relay's copy buffer during the TLS handshake. It is small, so
	// that unauthenticated connections cost little memory.
	handshakeBufferBytes = 8 << 10
	// relayBufferBytes is the size of a relay's copy buffer after the TLS handshake. It is large, so that
	// gradients are relayed with few system calls.
	relayBufferBytes = 128 << 10
)

// HandleWithProxy registers a TCP proxy for a protocol whose server cannot take over an accepted connection, such as
// the NATS server. For each connection, the proxy calls dial and copies bytes in both directions. The
// proxy does not terminate TLS.
func (p *Mux) HandleWithProxy(protocol Protocol, dial func(context.Context) (net.Conn, error)) {
	p.handlers[protocol] = func(ctx context.Context, caller *replayConn) {
		server, err := dial(ctx)
		if err != nil {
			closeQuietly(caller) // the client will retry, at this coordinator or at another
			return
		}
		defer context.AfterFunc(ctx, func() { closeQuietly(caller); closeQuietly(server) })()
		var sent tlsRecordScanner
		var copying sync.WaitGroup
		copying.Go(func() {
			if first, err := copyUntil(caller.Conn, server, func([]byte) bool { return sent.sawEncryptedRecord.Load() }); err == nil {
				lobby.Leave(caller)
				copyAndClose(caller.Conn, server, first)
			}
		})
		if first, err := copyUntil(server, caller, sent.scanForEncryptedRecord); err == nil {
			copyAndClose(server, caller.Conn, append(first, caller.bytesToReplay...))
		}
		copying.Wait()
	}
}

// copyUntil copies bytes between two connections until stop returns true for the bytes of a read. It
// returns those last bytes without writing them. After an error, it closes both connections.
func copyUntil(to, from net.Conn, stop func([]byte) bool) (rest []byte, err error) {
	buffer := make([]byte, handshakeBufferBytes)
	for err == nil {
		var n int
		if n, err = from.Read(buffer); n > 0 && stop(buffer[:n]) {
			return buffer[:n], nil
		} else if n > 0 {
			_, err = to.Write(buffer[:n])
		}
	}
	closeQuietly(to)
	closeQuietly(from)
	return nil, err
}

// tlsRecordScanner parses the headers of the TLS records that a client sends (RFC 8446, section 5), to
// find the client's first encrypted record. That record begins the client's certificate. Afterwards the
// server stays silent until it has accepted the certificate, or sends an alert and disconnects. So the
// relay can tell when a client is authenticated without decrypting anything.
type tlsRecordScanner struct {
	recordHeader       []byte // the bytes of the current TLS record's header that have been read so far
	remainingBytes     int    // how many bytes of the current TLS record's content are still to come
	sawEncryptedRecord atomic.Bool
}

// scanForEncryptedRecord consumes the next bytes of the client's TLS stream, and reports whether they
// complete an encrypted record.
func (s *tlsRecordScanner) scanForEncryptedRecord(b []byte) bool {
	const headerBytes, applicationData = 5, 23
	for _, c := range b {
		if len(s.recordHeader) == headerBytes {
			s.remainingBytes--
		} else if s.recordHeader = append(s.recordHeader, c); len(s.recordHeader) == headerBytes {
			s.remainingBytes = int(binary.BigEndian.Uint16(s.recordHeader[3:]))
		}
		if len(s.recordHeader) < headerBytes || s.remainingBytes > 0 {
			continue
		}
		if s.recordHeader[0] == applicationData {
			s.sawEncryptedRecord.Store(true)
			return true
		}
		s.recordHeader = s.recordHeader[:0]
	}
	return false
}

// copyAndClose writes initialBytes to the connection to, and then copies everything that arrives on
// the connection from. When the copy ends, it closes both connections.
func copyAndClose(to, from net.Conn, initialBytes []byte) {
	defer closeQuietly(to)
	defer closeQuietly(from)
	if len(initialBytes) > 0 {
		if _, err := to.Write(initialBytes); err != nil {
			return
		}
	}
	_, toSocket := to.(*net.TCPConn)
	if _, fromSocket := from.(*net.TCPConn); toSocket && fromSocket {
		_, _ = io.Copy(to, from) // between two TCP sockets, Linux copies inside the kernel (splice)
		return
	}
	// The wrappers hide the connections' ReadFrom and WriteTo methods, which would ignore the large buffer
	// and use a small one.
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relayBufferBytes))
}

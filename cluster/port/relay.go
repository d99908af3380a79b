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

// One read of a relay takes at most handshakeBytes until the caller has shown a key, and then
// relayBytes.
const handshakeBytes, relayBytes = 8 << 10, 128 << 10

// Relay copies between each connection of a protocol and a server that has no way to take it over.
// TLS passes through unopened.
func (p *Port) Relay(protocol Protocol, dial func(context.Context) (net.Conn, error)) {
	p.handlers[protocol] = func(ctx context.Context, near *replayed) {
		far, err := dial(ctx)
		if err != nil {
			hangUp(near) // the caller tries again, here or at another coordinator
			return
		}
		defer context.AfterFunc(ctx, func() { hangUp(near); hangUp(far) })()
		var sent records
		var copying sync.WaitGroup
		copying.Go(func() {
			if first, err := pass(near.Conn, far, func([]byte) bool { return sent.encrypted.Load() }); err == nil {
				lobby.Leave(near)
				pour(near.Conn, far, first)
			}
		})
		if first, err := pass(far, near, sent.scan); err == nil {
			pour(far, near.Conn, append(first, near.seen...))
		}
		copying.Wait()
	}
}

// pass copies until enough returns true for the bytes of a read, and returns those unwritten. After
// an error it closes both sides.
func pass(to, from net.Conn, enough func([]byte) bool) (rest []byte, err error) {
	buffer := make([]byte, handshakeBytes)
	for err == nil {
		var n int
		if n, err = from.Read(buffer); n > 0 && enough(buffer[:n]) {
			return buffer[:n], nil
		} else if n > 0 {
			_, err = to.Write(buffer[:n])
		}
	}
	hangUp(to)
	hangUp(from)
	return nil, err
}

// records follows the TLS records that a caller sends (RFC 8446, section 5). Its first encrypted one
// begins its certificate. After that, the server sends nothing until it has accepted the key, or
// else an alert before it hangs up.
type records struct {
	header    []byte // of the current record
	left      int    // bytes of its content
	encrypted atomic.Bool
}

// scan reports whether a whole encrypted record has passed.
func (r *records) scan(b []byte) bool {
	const headerBytes, applicationData = 5, 23
	for _, c := range b {
		if len(r.header) == headerBytes {
			r.left--
		} else if r.header = append(r.header, c); len(r.header) == headerBytes {
			r.left = int(binary.BigEndian.Uint16(r.header[3:]))
		}
		if len(r.header) < headerBytes || r.left > 0 {
			continue
		}
		if r.header[0] == applicationData {
			r.encrypted.Store(true)
			return true
		}
		r.header = r.header[:0]
	}
	return false
}

// pour writes first, and then all that it reads. At the end it closes both sides.
func pour(to, from net.Conn, first []byte) {
	defer hangUp(to)
	defer hangUp(from)
	if len(first) > 0 {
		if _, err := to.Write(first); err != nil {
			return
		}
	}
	_, toSocket := to.(*net.TCPConn)
	if _, fromSocket := from.(*net.TCPConn); toSocket && fromSocket {
		_, _ = io.Copy(to, from) // Linux copies within the kernel
		return
	}
	// A socket's own ReadFrom and WriteTo would take a small buffer.
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relayBytes))
}

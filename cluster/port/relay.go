package port

import (
	"context"
	"io"
	"net"
	"sync"
)

// relayBytes is the most that one read of a relay takes.
const relayBytes = 128 << 10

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
		var copying sync.WaitGroup
		copying.Go(func() { pour(near.Conn, far, nil) })
		pour(far, near.Conn, near.seen)
		copying.Wait()
	}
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

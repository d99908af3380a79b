package mesh

import (
	"context"
	"crypto/tls"
	"io"
	"net"

	"convoy/internal/system/lobby"
)

// sideChannelGreeting is the handshake line that both sides send to open a side channel. A side channel
// is a short-lived connection to the mesh's port that carries another protocol, and works between
// processes that are not each other's peers.
const sideChannelGreeting = "convoy call 1\n"

// sideChannelConn is a connection opened by Mesh.DialSideChannel, after its handshake. It reads through the
// handshake's buffered reader, so that bytes which are already buffered are not lost.
type sideChannelConn struct {
	net.Conn
	reader io.Reader
}

func (c sideChannelConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

// DialSideChannel opens a separate connection to another process's mesh port, for use by another protocol. That
// process serves the connection with its Options.ServeSideChannel. With TLS, the certificate of the process must
// match to.Name. ctx limits only dialling and the handshake.
func (m *Mesh) DialSideChannel(ctx context.Context, to Peer) (net.Conn, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	s, err := m.handshake(ctx, tcp, tls.Client, func(s socket) error {
		if err := s.checkPeerIdentity(to.Name); err != nil {
			return err
		}
		if err := s.writeLine(sideChannelGreeting); err != nil {
			return err
		}
		return s.expectLine(sideChannelGreeting)
	})
	if err != nil {
		return nil, err
	}
	return sideChannelConn{s.netConn, s.reader}, nil
}

// serveSideChannel passes an incoming side channel, a connection that carries another protocol, to
// Options.ServeSideChannel. It closes the connection when the handler returns or the mesh is closed. tcp is the
// raw TCP connection underneath s.
func (m *Mesh) serveSideChannel(tcp net.Conn, s socket) {
	lobby.Leave(tcp)
	defer s.close()
	defer context.AfterFunc(m.ctx, s.close)()
	m.opts.ServeSideChannel(sideChannelConn{s.netConn, s.reader})
}

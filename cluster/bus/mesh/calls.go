package mesh

import (
	"context"
	"crypto/tls"
	"io"
	"net"

	"convoy/internal/system/lobby"
)

// A call is a short connection to the port for peers that carries another protocol. It needs no
// Connect. Its handshake is this line from each side, which earlier releases refuse.
const callGreeting = "convoy call 1\n"

// call is a connection after its handshake.
type call struct {
	net.Conn
	in io.Reader
}

func (c call) Read(b []byte) (int, error) { return c.in.Read(b) }

// Call connects to a process whose Options have an Answer. With keys, it checks the peer's name. ctx
// limits only the handshake.
func (m *Mesh) Call(ctx context.Context, to Peer) (net.Conn, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	s, err := m.handshake(ctx, tcp, tls.Client, func(s socket) error {
		if err := s.checkName(to.Name); err != nil {
			return err
		}
		if err := s.say(callGreeting); err != nil {
			return err
		}
		return s.expect(callGreeting)
	})
	if err != nil {
		return nil, err
	}
	return call{s.tcp, s.in}, nil
}

// answer serves a call, until Close at the latest. tcp is the connection below s.
func (m *Mesh) answer(tcp net.Conn, s socket) {
	lobby.Leave(tcp)
	defer s.close()
	defer context.AfterFunc(m.ctx, s.close)()
	m.opts.Answer(call{s.tcp, s.in})
}

package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"convoy/cluster/bus"
	"convoy/keys"
)

var errForged = errors.New("the peer has sent a message in another's name, or of a kind that peers do not send: revoke its key")

// newSocket starts TLS if m has a key. After an error, tcp is closed.
func (m *Mesh) newSocket(ctx context.Context, tcp net.Conn, side bus.Side) (_ socket, err error) {
	if m.opts.Keys != nil {
		tcp, err = bus.Secure(ctx, tcp, side, m.opts.Keys, keys.Coordinator, keys.Worker)
		if errors.Is(err, io.EOF) {
			return socket{}, errors.New("the other side has hung up: check that it runs, and with --tls")
		} else if err != nil {
			return socket{}, err
		}
	}
	return socket{tcp, bufio.NewReaderSize(tcp, readAhead)}, nil
}

// checkName rejects a connection whose key is not that of the named peer.
func (s socket) checkName(peer string) error {
	if c, secure := s.tcp.(*bus.SecureConn); secure {
		if _, allowed := bus.Holder(peer, c.Peer); !allowed {
			return fmt.Errorf("the key of %v is not for %s: give each process its own --tls and --peer-advertise", c.Peer, peer)
		}
	}
	return nil
}

// forged reports whether the peer's key does not allow msg.
func (c *conn) forged(msg bus.Message) bool {
	secure, is := c.tcp.(*bus.SecureConn)
	if !is {
		return false
	}
	name, _ := bus.Holder(c.peer.Name, secure.Peer)
	return msg.From != name || msg.GetAddend() == nil && msg.GetPart() == nil && msg.GetGauge().GetMessages() == 0
}

// writeParts uses writev, or its counterpart for TLS.
func (s socket) writeParts(parts net.Buffers) error {
	if c, secure := s.tcp.(*bus.SecureConn); secure {
		return c.WriteParts(parts...)
	}
	_, err := parts.WriteTo(s.tcp)
	return err
}

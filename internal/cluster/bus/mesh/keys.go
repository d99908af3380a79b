package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"convoy/internal/cluster/bus"
	"convoy/keys"
)

var errForgedMessage = errors.New("the peer has sent a message in another's name, or of a kind that peers do not send: revoke its key")

// newSocket wraps tcp with a buffered reader, after a TLS handshake if the mesh has keys. If the handshake
// fails, tcp is closed.
func (m *Mesh) newSocket(ctx context.Context, tcp net.Conn, side bus.TLSClientOrServerFunc) (_ socket, err error) {
	if m.opts.TLSKeys != nil {
		tcp, err = bus.HandshakeTLS(ctx, tcp, side, m.opts.TLSKeys, keys.Coordinator, keys.Worker)
		if errors.Is(err, io.EOF) {
			return socket{}, errors.New("the other side has hung up: check that it runs, and with --tls")
		} else if err != nil {
			return socket{}, err
		}
	}
	return socket{tcp, bufio.NewReaderSize(tcp, readBufferBytes)}, nil
}

// checkPeerIdentity returns an error if the other side's TLS certificate does not belong to the named
// peer. Without TLS it accepts every connection.
func (s socket) checkPeerIdentity(peer string) error {
	if c, secure := s.netConn.(*bus.SecureConn); secure {
		if _, allowed := bus.InboxOwner(peer, c.Peer); !allowed {
			return fmt.Errorf("the key of %v is not for %s: give each process its own --tls and --peer-advertise", c.Peer, peer)
		}
	}
	return nil
}

// isForged reports whether an authenticated peer has sent a message under another sender's name, or of a
// kind that the mesh does not carry. Without TLS it always returns false.
func (c *peerConn) isForged(msg bus.Message) bool {
	secure, is := c.netConn.(*bus.SecureConn)
	if !is {
		return false
	}
	name, _ := bus.InboxOwner(c.peer.Name, secure.Peer)
	return msg.From != name || !isAllowedBetweenPeers(msg)
}

// isAllowedBetweenPeers reports whether msg is of a kind that peers may send to each other: a chunk of the
// all-reduce, or a message of a bandwidth probe's burst.
func isAllowedBetweenPeers(msg bus.Message) bool {
	return msg.GetAddend() != nil || msg.GetPart() != nil || msg.GetGauge().GetMessages() != 0
}

// writeParts writes several byte slices with few system calls. It uses writev on a plain TCP connection,
// and batches the records on a TLS connection.
func (s socket) writeParts(parts net.Buffers) error {
	if c, secure := s.netConn.(*bus.SecureConn); secure {
		return c.WriteParts(parts...)
	}
	_, err := parts.WriteTo(s.netConn)
	return err
}

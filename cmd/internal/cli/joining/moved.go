package joining

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"convoy/client"
	"convoy/internal/cluster/port"
	"convoy/internal/cluster/rpc"
	"convoy/keys"
)

const probeLimit = 3 * time.Second

// ErrNoAnswer means that no server has answered at any address.
var ErrNoAnswer = errors.New("no server answers")

// IsAt returns nil if a coordinator with this key's authority answers at one of the addresses. A
// server gets the key's certificate only after it has proved that.
func (m *Membership) IsAt(ctx context.Context, addresses []string) error {
	ring, err := keys.Open(m.Dir)
	if err != nil {
		return err
	}
	result := ErrNoAnswer
	for _, address := range addresses {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: probeLimit}, Config: port.GRPC.SetALPN(ring.Config(keys.Coordinator))}
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close() // the handshake was all
			return nil
		}
		if !errors.As(err, new(net.Error)) && !errors.Is(err, io.EOF) {
			result = err
		}
	}
	return result
}

// Point gives the membership new addresses of its cluster, if that answers there and accepts the
// key. It takes any generation of the cluster, and reports whether that is an earlier one.
func (m *Membership) Point(ctx context.Context, ring *keys.Ring, addresses string, timeout time.Duration) (earlier bool, err error) {
	cl, err := client.Dial(addresses, client.Options{Keys: ring, Timeout: timeout, OneCluster: true, Identity: rpc.WithoutGeneration(m.Identity)})
	if err != nil {
		return false, err
	}
	defer func() { _ = cl.Close() }() // it has changed nothing
	typed := cl.Known()
	if err := cl.Learn(ctx); err != nil {
		return false, err
	}
	earlier = rpc.IsLaterGeneration(m.Identity, cl.Identity())
	m.Typed, m.Learned, m.Identity = typed, cl.Members(), cl.Identity()
	return earlier, m.Save()
}

package local

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
)

// Forward connects each client of l to the first coordinator that accepts it, until ctx ends. So
// one address reaches the cluster while any coordinator runs. Forward closes l.
func (c *Cluster) Forward(ctx context.Context, l net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	closeAtEnd(ctx, l)
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
		clients.Go(func() { c.forward(ctx, conn) })
	}
}

// forward copies in both directions until either side hangs up. It reports no errors, because the
// client sees its connection end and connects again.
func (c *Cluster) forward(ctx context.Context, client net.Conn) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	closeAtEnd(ctx, client)
	for _, name := range c.replicas {
		server, err := new(net.Dialer).DialContext(ctx, "tcp", c.addresses[name].own)
		if err != nil {
			continue
		}
		closeAtEnd(ctx, server)
		var copies sync.WaitGroup
		copies.Go(func() { _, _ = io.Copy(server, client); hangUp() })
		copies.Go(func() { _, _ = io.Copy(client, server); hangUp() })
		copies.Wait()
		return
	}
}

func closeAtEnd(ctx context.Context, c io.Closer) {
	context.AfterFunc(ctx, func() { _ = c.Close() })
}

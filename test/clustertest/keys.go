package clustertest

import (
	"context"

	"convoy/client"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// Admin is the name of the key of Cluster.Client.
const Admin = "admin"

// Dial returns a client with a key, or without one if ring is nil. The cluster closes it.
func (c *Cluster) Dial(ring *keys.Ring) *client.Client {
	c.T.Helper()
	addresses, o := c.Addresses(), client.Options{Timeout: testenv.PatienceLimit, Keys: ring}
	if c.cfg.Replicas == 1 {
		server := c.Replicas["r1"].server
		addresses, o.Dialer = server.Addr(), server.Dial
	}
	cl, err := client.Dial(addresses, o)
	c.Must(err, "dial")
	c.clients = append(c.clients, cl)
	return cl
}

// keep returns a client that follows the members, revocations and renewals until the cluster stops.
func (c *Cluster) keep(ring *keys.Ring) *client.Client {
	cl := c.Dial(ring)
	c.keepers = append(c.keepers,
		run(func(ctx context.Context) error { cl.KeepUp(ctx); return nil }),
		run(func(ctx context.Context) error {
			cl.KeepKey(ctx, func(err error) { c.log.Warn(err.Error()) })
			return nil
		}))
	return cl
}

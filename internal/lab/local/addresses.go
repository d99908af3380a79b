package local

import (
	"errors"
	"net"

	"convoy/internal/system/link"
	"convoy/internal/system/ports"
)

// addresses are the addresses of one process, host:port. It listens on its own ones; others use
// the known ones, which are proxies if the cluster has links.
type addresses struct {
	own, known      string // gRPC; NATS for the server itself
	raft, raftKnown string
	host            string // IP address, only with Options.Hosts
	nats            string // where this process finds NATS
}

// assign chooses the addresses of NATS and the coordinators, and opens the proxies to them.
func (c *Cluster) assign() error {
	if c.o.Links {
		c.links = &links{}
	}
	nats, err := ports.Reserve()
	if err != nil {
		return err
	}
	c.addresses[NATSName] = addresses{own: nats, known: nats}
	for _, name := range c.replicas {
		var a addresses
		if a.own, a.known, err = c.reserve(name); err != nil {
			return err
		}
		if a.raft, a.raftKnown, err = c.reserve(name); err != nil {
			return err
		}
		if a.nats, err = c.natsAddress(name); err != nil {
			return err
		}
		c.addresses[name] = a
	}
	return nil
}

// reserve returns a new address of a coordinator, and the one at which others reach it.
func (c *Cluster) reserve(name string) (own, known string, err error) {
	if own, err = ports.Reserve(); err != nil || c.links == nil {
		return own, own, err
	}
	known, err = c.links.add(&c.links.peers, name, own, link.Options{Who: c.owner})
	return own, known, err
}

// natsAddress returns the address at which a process reaches NATS.
func (c *Cluster) natsAddress(name string) (string, error) {
	if c.network != nil {
		return c.addresses[c.NATSOf(name)].nats, nil
	}
	own := c.addresses[NATSName].own
	if c.links == nil {
		return own, nil
	}
	decrypt, err := c.decrypter(name)
	if err != nil {
		return "", err
	}
	o := link.Options{Who: func(net.Addr) string { return name }}
	if c.o.Messages != nil {
		o.Wrap, o.NATS = decrypt, c.o.Messages
	}
	return c.links.add(&c.links.nats, name, own, o)
}

// errNoLinks is the error of methods that need links.
var errNoLinks = errors.New("this cluster has no links to cut: start it with Options.Links")

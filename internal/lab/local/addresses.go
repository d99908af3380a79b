package local

import (
	"errors"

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

// assign chooses the addresses of the processes and opens the proxies to them.
func (c *Cluster) assign(names []string) error {
	if c.o.Links {
		c.links = newLinks(c.owner, c.o.Messages)
	}
	for _, name := range names {
		var a addresses
		var err error
		if a.own, err = ports.Reserve(); err != nil {
			return err
		}
		if name != natsName {
			if a.raft, err = ports.Reserve(); err != nil {
				return err
			}
		}
		a.known, a.raftKnown = a.own, a.raft
		if c.links != nil && name != natsName {
			if a.known, err = c.links.peer(name, a.own); err != nil {
				return err
			}
			if a.raftKnown, err = c.links.peer(name, a.raft); err != nil {
				return err
			}
		}
		c.addresses[name] = a
		if name != natsName {
			if a.nats, err = c.natsAddress(name); err != nil {
				return err
			}
			c.addresses[name] = a
		}
	}
	return nil
}

// natsAddress returns the address at which a process reaches NATS.
func (c *Cluster) natsAddress(name string) (string, error) {
	if c.network != nil {
		return c.addresses[c.NATSOf(name)].nats, nil
	}
	own := c.addresses[natsName].own
	if c.links == nil {
		return own, nil
	}
	decrypt, err := c.decrypter(name)
	if err != nil {
		return "", err
	}
	return c.links.nats(name, own, decrypt)
}

func (c *Cluster) natsURL(name string) (string, error) {
	address, err := c.natsAddress(name)
	return "nats://" + address, err
}

// errNoLinks is the error of methods that need links.
var errNoLinks = errors.New("this cluster has no links to cut: start it with Options.Links")

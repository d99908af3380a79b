package local

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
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
		if a.own, err = freeAddress(); err != nil {
			return err
		}
		if name != natsName {
			if a.raft, err = freeAddress(); err != nil {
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

const (
	host      = "127.0.0.1"
	firstPort = 10000
	tries     = 1000
)

// given has the ports that this process has assigned. Each is assigned once, because its
// process may not listen on it yet.
var given sync.Map

// freeAddress returns a free address. Its port is below the ephemeral ports, so that no
// connection takes it while its process is down.
func freeAddress() (string, error) {
	end := firstEphemeral()
	for range tries {
		port := firstPort + rand.IntN(end-firstPort)
		if _, before := given.LoadOrStore(port, true); before {
			continue
		}
		address := net.JoinHostPort(host, strconv.Itoa(port))
		if l, err := net.Listen("tcp", address); err == nil {
			return address, l.Close()
		}
	}
	return "", fmt.Errorf("no free port on %s between %d and %d: end the programs that use them", host, firstPort, end)
}

// firstEphemeral returns the first port that the system uses for outgoing connections.
func firstEphemeral() int {
	const usual = 32768
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return usual
	}
	fields := strings.Fields(string(text))
	if len(fields) == 0 {
		return usual
	}
	first, err := strconv.Atoi(fields[0])
	if err != nil || first < firstPort+tries {
		return usual
	}
	return first
}

// errNoLinks is the error of methods that need links.
var errNoLinks = errors.New("this cluster has no links to cut: start it with Options.Links")

package local

import (
	"errors"
	"net"
	"slices"

	"convoy/client"
)

// natsPort is where `coordinator serve` runs its NATS server.
const natsPort = "4222"

// assignHosts makes the network and gives each coordinator a host. The ports there are the
// defaults of `coordinator serve`.
func (c *Cluster) assignHosts() (err error) {
	if c.network, err = NewNetwork(c.o.Delay); err != nil {
		return err
	}
	for _, id := range c.replicas {
		ip, err := c.addHost(id)
		if err != nil {
			return err
		}
		grpc := net.JoinHostPort(ip, client.DefaultPort)
		c.addresses[id] = addresses{host: ip, own: grpc, known: grpc, nats: net.JoinHostPort(ip, natsPort)}
	}
	return nil
}

// addHost makes the host of a process, and returns its IP address.
func (c *Cluster) addHost(name string) (string, error) {
	ip, err := c.network.Add(name)
	if err == nil && c.o.LinkOf != nil {
		err = c.network.Shape(name, c.o.LinkOf(name))
	}
	return ip, err
}

// onHost calls start, which starts the named process, so that it runs on its host.
func (c *Cluster) onHost(name string, start func() error) error {
	if c.network == nil {
		return start()
	}
	return c.network.Start(name, start)
}

// NATSOf returns the coordinator whose NATS server a worker uses, in a cluster with
// Options.Hosts. Workers use them in turn.
func (c *Cluster) NATSOf(worker string) string {
	return c.replicas[max(0, slices.Index(c.Workers(), worker))%len(c.replicas)]
}

// errNoHosts is the error of methods that need hosts.
var errNoHosts = errors.New("the processes of this cluster have no network links of their own: start it with Options.Hosts")

// LimitLinks caps the bandwidth of each coordinator's and worker's link at rate, in
// each direction. loss is the packet loss, from 0 to 1. The first workers get ofWorkers instead.
func (c *Cluster) LimitLinks(rate Bandwidth, loss float64, ofWorkers ...Bandwidth) error {
	if c.network == nil {
		return errNoHosts
	}
	if loss > 0 {
		if err := c.network.Lose(loss); err != nil {
			return err
		}
	}
	err, workers := c.network.Limit(rate), c.Workers()
	for i, own := range ofWorkers[:min(len(ofWorkers), len(workers))] {
		err = errors.Join(err, c.network.Shape(workers[i], Link{Up: own, Down: own}))
	}
	return err
}

// ShapeLink changes the link of one coordinator or worker.
func (c *Cluster) ShapeLink(name string, l Link) error {
	if c.network == nil {
		return errNoHosts
	}
	return c.network.Shape(name, l)
}

// Traffic returns what each coordinator and worker has sent and received over its link.
func (c *Cluster) Traffic() (map[string]Traffic, error) {
	if c.network == nil {
		return nil, errNoHosts
	}
	return c.network.Traffic()
}

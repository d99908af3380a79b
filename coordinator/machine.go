package coordinator

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"time"

	"convoy/api"
)

// Machine answers `coordinator doctor`.
func (s *operationsService) Machine(context.Context, *api.MachineRequest) (*api.MachineResponse, error) {
	m := &api.MachineResponse{Disk: s.cfg.space()}
	if s.links.nats == nil {
		m.Nats = s.cfg.NATSAddresses()
	} else {
		m.Nats, m.Route = []string{s.cfg.natsAddress(s.links.nats.ClientURL())}, s.cfg.natsAddress(s.links.nats.ClusterURL())
	}
	m.UnixNanos = time.Now().UnixNano()
	return m, nil
}

// NATSAddresses returns the host:port of each server in NATS, without passwords.
func (c Config) NATSAddresses() (all []string) {
	for _, server := range c.NATS {
		if address := c.natsAddress(server); address != "" {
			all = append(all, address)
		}
	}
	return all
}

// natsAddress returns "" for a text that is not a URL.
func (c Config) natsAddress(server string) string {
	u, err := url.Parse(server)
	if err != nil || u.Host == "" {
		return ""
	}
	host := u.Hostname()
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(c.Advertise)
	}
	return net.JoinHostPort(host, cmp.Or(u.Port(), "4222"))
}

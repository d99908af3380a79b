package coordinator

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"time"

	"convoy/api"
)

// Machine reports this host's disk space, clock and NATS addresses, for `coordinator doctor`.
func (s *operationsService) Machine(context.Context, *api.MachineRequest) (*api.MachineResponse, error) {
	m := &api.MachineResponse{Disk: s.cfg.measureDisk()}
	if s.endpoints.embeddedNATS == nil {
		m.Nats = s.cfg.NATSAddresses()
	} else {
		m.Nats, m.Route = []string{s.cfg.natsAddress(s.endpoints.embeddedNATS.ClientURL())}, s.cfg.natsAddress(s.endpoints.embeddedNATS.ClusterURL())
	}
	m.UnixNanos = time.Now().UnixNano()
	return m, nil
}

// NATSAddresses returns the host:port of each URL in Config.NATS, without any password.
func (c Config) NATSAddresses() (all []string) {
	for _, server := range c.NATS {
		if address := c.natsAddress(server); address != "" {
			all = append(all, address)
		}
	}
	return all
}

// natsAddress returns the host:port of a NATS URL, or "" if serverURL is not a URL. It replaces a wildcard
// host with the coordinator's advertised host.
func (c Config) natsAddress(serverURL string) string {
	u, err := url.Parse(serverURL)
	if err != nil || u.Host == "" {
		return ""
	}
	host := u.Hostname()
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(c.Advertise)
	}
	return net.JoinHostPort(host, cmp.Or(u.Port(), "4222"))
}

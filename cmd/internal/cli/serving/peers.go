package serving

import (
	"cmp"
	"net"
	"strings"

	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
	"convoy/ps/raftnode"
)

// The default ports, other than client.DefaultPort.
const (
	raftPort        = "7071"
	natsPort        = "4222"
	natsClusterPort = "6222"
)

// bareHost reports whether an address is a host without a port.
func bareHost(address string) (string, bool) {
	host := strings.Trim(address, "[]")
	return host, host != "" && !strings.Contains(host, "/") && (!strings.Contains(host, ":") || net.ParseIP(host) != nil)
}

// atOwnHost applies if --peers names hosts without ports. It sets each unset address to this
// coordinator's host in --peers, with the default port. It does the same for embedded NATS servers.
func (f *Flags) atOwnHost(flags *pflag.FlagSet) error {
	var own string
	var routes []string
	for _, peer := range f.peers {
		id, address, _ := strings.Cut(peer, "=")
		host, bare := bareHost(address)
		if !bare {
			return nil
		}
		if id == f.ID {
			own = host
		}
		routes = append(routes, "nats://"+net.JoinHostPort(host, natsClusterPort))
	}
	if own == "" {
		return nil // peerList reports the error
	}
	at := map[string]string{"listen": client.DefaultPort, "raft-listen": raftPort, "nats-listen": natsPort}
	if len(f.peers) > 1 && f.embedsNATS() {
		at["nats-cluster-listen"] = natsClusterPort
		if !flags.Changed("nats-routes") {
			f.natsRoutes = routes
		}
	}
	for flag, port := range at {
		if flags.Changed(flag) {
			continue
		}
		if err := flags.Set(flag, net.JoinHostPort(own, port)); err != nil {
			return err
		}
	}
	return nil
}

// peerList reads --peers. --raft-advertise replaces this coordinator's own Raft address.
func (f Flags) peerList() ([]raftnode.Member, error) {
	var list []raftnode.Member
	self := false
	for _, text := range f.peers {
		p, err := ParsePeer("--peers", text)
		if err != nil {
			return nil, err
		}
		if p.ID == f.ID {
			self = true
			p.RaftAddress = cmp.Or(f.raftAdvertise, p.RaftAddress)
		}
		list = append(list, p)
	}
	if len(list) > 0 && !self {
		return nil, failure.Usagef("--peers names no coordinator %q, which is this one's --id: name all coordinators, including this one", f.ID)
	}
	return list, nil
}

// ParsePeer reads a coordinator's name and addresses.
func ParsePeer(what, text string) (p raftnode.Member, err error) {
	id, addresses, named := strings.Cut(text, "=")
	grpc, raft, both := strings.Cut(addresses, "/")
	if host, bare := bareHost(addresses); named && id != "" && bare {
		return raftnode.Member{ID: id, Address: net.JoinHostPort(host, client.DefaultPort), RaftAddress: net.JoinHostPort(host, raftPort)}, nil
	}
	if !named || !both || id == "" {
		return p, failure.Usagef("%s %q: want id=host, or id=grpc-host:port/raft-host:port", what, text)
	}
	for _, a := range []string{grpc, raft} {
		if _, _, err := cli.HostPort(what, a); err != nil {
			return p, err
		}
	}
	return raftnode.Member{ID: id, Address: grpc, RaftAddress: raft}, nil
}

// Join returns --join as it was typed.
func (f Flags) Join() string { return strings.Join(f.join, ",") }

// joinList reads --join.
func (f Flags) joinList() ([]string, error) {
	if len(f.join) == 0 {
		return nil, nil
	}
	if len(f.peers) > 0 {
		return nil, failure.Usagef("--join and --peers: start a new cluster with --peers, or join one with --join")
	}
	return client.Addresses(f.Join())
}

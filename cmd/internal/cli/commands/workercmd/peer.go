package workercmd

import (
	"cmp"
	"net"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
)

// off as the value of --peer-listen opens no port.
const off = "off"

// checkPeer checks the flags for direct connections.
func (f options) checkPeer() error {
	var port int
	if f.peerListen != "" && f.peerListen != off {
		var err error
		if _, port, err = cli.HostPort("--peer-listen", f.peerListen); err != nil {
			return err
		}
	}
	if f.peerAdvertise == "" {
		return nil
	}
	switch host, outside, err := cli.HostPort("--peer-advertise", f.peerAdvertise); {
	case err != nil:
		return err
	case port == 0:
		return failure.Usagef("--peer-advertise %s without a port to listen on: add --peer-listen :PORT", f.peerAdvertise)
	case anyHost(host) || outside == 0:
		return failure.Usagef("--peer-advertise %s: give a host and a port that other machines can dial", f.peerAdvertise)
	}
	return nil
}

func anyHost(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// peerAddress returns the address to listen on, "" for none. local is the address from which
// this machine reaches NATS. It replaces a host that others could not dial.
func (f options) peerAddress(local string) string {
	if f.peerListen == off {
		return ""
	}
	host, port, _ := net.SplitHostPort(cmp.Or(f.peerListen, ":0")) // checkPeer has accepted it
	if f.peerAdvertise == "" && anyHost(host) {
		host = cmp.Or(local, "127.0.0.1")
	}
	return net.JoinHostPort(host, port)
}

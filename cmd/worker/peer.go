package main

import (
	"cmp"
	"net"

	"convoy/cmd/internal/cli"
)

// off as the value of --peer-listen opens no port.
const off = "off"

// checkPeer checks the flags for direct connections.
func (f workerFlags) checkPeer() error {
	switch {
	case f.peerAdvertise != "" && (f.peerListen == "" || f.peerListen == off):
		return cli.Usagef("--peer-advertise %s without a port to listen on: add --peer-listen :PORT", f.peerAdvertise)
	case f.peerListen == off:
		return nil
	}
	return cmp.Or(cli.CheckAddress("--peer-listen", f.peerListen), cli.CheckAddress("--peer-advertise", f.peerAdvertise))
}

// peerAddress returns the address to listen on, "" for none. local is the address from which
// this machine reaches NATS. It replaces a host that others could not dial.
func (f workerFlags) peerAddress(local string) string {
	if f.peerListen == off {
		return ""
	}
	host, port, _ := net.SplitHostPort(cmp.Or(f.peerListen, ":0")) // checkPeer has accepted it
	if f.peerAdvertise == "" && (host == "" || net.ParseIP(host).IsUnspecified()) {
		host = cmp.Or(local, "127.0.0.1")
	}
	return net.JoinHostPort(host, port)
}

package testenv

import (
	"net"
	"net/netip"
	"testing"

	"convoy/internal/system/ports"
)

// This file gives tests ports that no other test takes while they are closed. Use it
// instead of port 0 for a server that starts later or again, and for an address that must refuse.

// ListenReserved listens on a reserved port.
func ListenReserved(t testing.TB) net.Listener {
	t.Helper()
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// ReserveAddress returns a reserved port as host:port.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	address, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// ReservePort returns a reserved port of 127.0.0.1.
func ReservePort(t testing.TB) int {
	t.Helper()
	return int(netip.MustParseAddrPort(ReserveAddress(t)).Port())
}

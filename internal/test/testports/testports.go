// Package testports gives tests ports that no other test takes while they are closed. Use it
// instead of port 0 for a server that starts later or again, and for an address that must refuse.
package testports

import (
	"net"
	"net/netip"
	"testing"

	"convoy/internal/system/ports"
)

// Listen listens on a reserved port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Address returns a reserved port as host:port.
func Address(t testing.TB) string {
	t.Helper()
	address, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// Number returns a reserved port of 127.0.0.1.
func Number(t testing.TB) int {
	t.Helper()
	return int(netip.MustParseAddrPort(Address(t)).Port())
}

package host

import (
	"net"
	"net/netip"
	"testing"
)

func TestIsOwnSocket(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", ":0"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), l.Addr().(*net.TCPAddr).AddrPort().Port())
		if !IsOwnSocket(at) {
			t.Errorf("a listener on %s is not this account's", l.Addr())
		}
		if other := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), at.Port()); IsOwnSocket(other) != (address == ":0") {
			t.Errorf("a listener on %s: wrong answer for %s", l.Addr(), other)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

package ports

import (
	"net"
	"net/netip"
	"runtime"
	"testing"
)

func TestAReservedPortWaitsForItsServer(t *testing.T) {
	address, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	if port := int(netip.MustParseAddrPort(address).Port()); port >= firstEphemeral() {
		t.Errorf("the system may give port %d to a connection", port)
	}
	runtime.GC()
	if _, err := claim(address); err == nil {
		t.Errorf("%s was reserved twice", address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}

package lobby

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"convoy/internal/test/testenv"
)

type caller struct {
	net.Conn
	address string
}

func (caller) LocalAddr() net.Addr { return &net.TCPAddr{Port: 1} }
func (c caller) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.address))
}

func TestWhoIsDisplaced(t *testing.T) { synctest.Test(t, testWhoIsDisplaced) }

func testWhoIsDisplaced(t *testing.T) {
	var l lobby
	enter := func(address, want string) {
		t.Helper()
		if got, _ := l.enter(caller{address: address}, 4, 2).(caller); got.address != want {
			t.Errorf("%s displaces %q, want %q", address, got.address, want)
		}
	}
	enter("192.0.2.1:1", "")
	enter("[2001:db8::1]:1", "")
	enter("[2001:db8::2]:1", "")
	enter("[2001:db8::3]:1", "[2001:db8::1]:1") // one network
	enter("192.0.2.2:1", "")
	enter("192.0.2.3:1", "[2001:db8::2]:1") // not the oldest of all
	enter("192.0.2.4:1", "192.0.2.1:1")
	l.leave(caller{address: "192.0.2.2:1"})
	enter("192.0.2.5:1", "")

	l = lobby{}
	for _, address := range []string{"192.0.2.1:1", "192.0.2.1:2"} {
		enter(address, "")
		l.spare(caller{address: address})
	}
	enter("192.0.2.1:3", "192.0.2.1:3")
	time.Sleep(spareFor)
	enter("192.0.2.1:4", "192.0.2.1:1")
}

func TestClosedConnectionsDoNotCount(t *testing.T) {
	var l lobby
	server := testenv.ListenReserved(t)
	for i := range 4 {
		conn, err := net.Dial("tcp", server.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if l.enter(conn, 2, 2) != nil {
			t.Errorf("connection %d displaces another", i)
		}
		if i == 0 {
			t.Cleanup(func() { _ = conn.Close() })
		} else if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

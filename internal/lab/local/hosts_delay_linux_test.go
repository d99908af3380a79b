//go:build long

package local

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// A handshake takes a round trip, and a limited link still carries and counts all bytes. A slow
// machine only makes the round trip longer.
func TestDelay(t *testing.T) {
	const delay, size = 20 * time.Millisecond, 256 << 10
	n := network(t, delay)
	if _, err := os.Stat("/dev/net/tun"); err != nil && !n.netem {
		t.Skip("this kernel has no netem: ", err)
	}
	_, first := n.Add("a")
	ip, second := n.Add("b")
	if err := errors.Join(first, second, n.Limit(gbit)); err != nil {
		t.Fatal(err)
	}
	if limits := limited(t, n, gbit); limits != 2 {
		t.Errorf("%d of 2 links are limited", limits)
	}
	listener := listen(t, n, ip)
	for _, bytes := range []int64{size, 1} { // the first handshake also waits for ARP
		var from net.Conn
		began := time.Now()
		if err := n.Start("a", func() (err error) {
			from, err = net.Dial("tcp", listener.Addr().String())
			return err
		}); err != nil {
			t.Fatal(err)
		}
		took := time.Since(began)
		if t.Logf("round trip of %v, netem: %t", took, n.netem); took < 2*delay {
			t.Errorf("a round trip took %v, want at least %v", took, 2*delay)
		}
		send(t, listener, from, bytes)
	}
	if all, err := n.Traffic(); err != nil || all["a"].Sent < size || all["b"].Received < size {
		t.Errorf("traffic %v (%v), want %d bytes from a to b", all, err, size)
	}
}

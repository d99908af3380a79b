//go:build long

package local

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

// A connection that is already open sends small packets, and sends the lost ones again.
func TestLose(t *testing.T) {
	if err := CheckLoss(); err != nil {
		t.Skip(err)
	}
	n := network(t, 0)
	_, first := n.Add("a")
	ip, second := n.Add("b")
	if err := errors.Join(first, second); err != nil {
		t.Fatal(err)
	}
	listener := listen(t, n, ip)
	var from net.Conn
	dial := func() (err error) {
		from, err = net.Dial("tcp", listener.Addr().String())
		return err
	}
	if err := errors.Join(n.Start("a", dial), n.Lose(0.05)); err != nil {
		t.Fatal(err)
	}
	const size = 2 << 20
	send(t, listener, from, size)
	all, err := n.Traffic()
	if err != nil {
		t.Fatal(err)
	}
	a := all["a"]
	if packets := a.Headers / headerBytes; packets < size/1500 {
		t.Errorf("%d bytes travelled in %d packets", size, packets)
	}
	if sent := float64(a.Sent-a.Headers) / size; sent < 1.02 || sent > 1.5 {
		t.Errorf("each byte was sent %.3f times, want about 1.05", sent)
	}
}

func TestFirewallDropsOnlyArrivingConnections(t *testing.T) {
	if err := CheckLoss(); err != nil {
		t.Skip(err)
	}
	n := network(t, 0)
	closed, first := n.Add("a")
	open, second := n.Add("b")
	if err := errors.Join(first, second, n.Shape("a", Link{Up: gbit, Down: 10 * gbit, Firewall: true})); err != nil {
		t.Fatal(err)
	}
	if got := limited(t, n, 10*gbit); got != 1 {
		t.Errorf("the bridge sends at the rate Down on %d links, want 1", got)
	}
	listener := listen(t, n, open)
	var from net.Conn
	if err := n.Start("a", func() (err error) { from, err = net.Dial("tcp", listener.Addr().String()); return err }); err != nil {
		t.Fatal(err)
	}
	send(t, listener, from, 1<<10)
	// Without the firewall, the host would refuse the connection at once.
	err := n.Start("b", func() error {
		_, err := net.DialTimeout("tcp", net.JoinHostPort(closed, "7070"), 200*time.Millisecond)
		return err
	})
	if failed, is := errors.AsType[net.Error](err); !is || !failed.Timeout() {
		t.Errorf("dialling through the firewall: %v, want a timeout", err)
	}
}

func TestLossNamesItsPackage(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := CheckLoss(); err == nil || !strings.Contains(err.Error(), "install nftables") {
		t.Errorf("%v, want the advice to install nftables", err)
	}
}

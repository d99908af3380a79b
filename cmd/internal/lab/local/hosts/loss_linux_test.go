package hosts

import (
	"errors"
	"net"
	"strings"
	"testing"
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

func TestLossNamesItsPackage(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := CheckLoss(); err == nil || !strings.Contains(err.Error(), "install nftables") {
		t.Errorf("%v, want the advice to install nftables", err)
	}
}

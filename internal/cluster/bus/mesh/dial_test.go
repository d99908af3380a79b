package mesh

import (
	"net"
	"testing"
	"time"
)

// A process behind a firewall has an address at which nothing answers. Whatever its name, it
// reaches its peer.
func TestEitherSideDials(t *testing.T) {
	times := timeless
	times.preferredDialerHeadStart = time.Millisecond
	for _, names := range [][]string{{"a", "b"}, {"b", "a"}} {
		open, closed := start(t, names[0], anyPort, times), start(t, names[1], anyPort, times)
		wall, err := net.Listen("tcp", anyPort)
		must(t, err)
		t.Cleanup(func() { must(t, wall.Close()) })
		open.SetPeers(uid, []Peer{{names[1], wall.Addr().String()}})
		closed.meet(open)
		open.Send(0, names[1:], partial(0))
		closed.Send(0, names[:1], partial(1))
		closed.expect(0)
		open.expect(1)
	}
}

// However the dial attempts of both peers overlap, one connection stays, and no message is lost.
func TestBothSidesDial(t *testing.T) {
	times := timeless
	times.preferredDialerHeadStart = 0
	for range 50 {
		a, b := start(t, "a", anyPort, times), start(t, "b", anyPort, times)
		b.meet(a)
		b.Send(0, []string{"a"}, partial(1))
		a.meet(b)
		a.Send(0, []string{"b"}, partial(4))
		a.expect(1)
		b.expect(4)
	}
}

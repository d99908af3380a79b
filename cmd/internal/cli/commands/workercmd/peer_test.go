//go:build long

package workercmd

import "testing"

func TestPeerAddress(t *testing.T) {
	for _, c := range []struct{ listen, advertise, local, want string }{
		{"", "", "192.0.2.1", "192.0.2.1:0"},
		{"", "", "", "127.0.0.1:0"},
		{"off", "", "192.0.2.1", ""},
		{":7000", "", "2001:db8::1", "[2001:db8::1]:7000"},
		{"0.0.0.0:7000", "", "192.0.2.1", "192.0.2.1:7000"},
		{"192.0.2.2:7000", "", "192.0.2.1", "192.0.2.2:7000"},
		{":7000", "w1.example:8000", "192.0.2.1", ":7000"},
	} {
		f := options{peerListen: c.listen, peerAdvertise: c.advertise}
		if got, err := f.peerAddress(c.local), f.checkPeer(); got != c.want || err != nil {
			t.Errorf("%+v: listens on %q, %v", c, got, err)
		}
	}
}

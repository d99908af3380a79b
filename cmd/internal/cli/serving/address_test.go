//go:build long

package serving

import (
	"net"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/port"
	"convoy/internal/coordinator"
)

// everywhere stands for a listener on all interfaces.
type everywhere struct{ net.Listener }

func (everywhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6zero, Port: 7070} }

func TestACoordinatorFollowsItsMachinesAddress(t *testing.T) {
	const gone = "198.51.100.7:7070" // reserved for documentation
	present := gone                  // a machine without a route has nothing better
	if ip := port.LocalIPForReaching(nil); ip != "" {
		present = net.JoinHostPort(ip, "7070")
	}
	for name, test := range map[string]struct {
		last, flag, want string
		own, warns       bool
	}{
		"it still has its address":    {last: "127.0.0.1:7070", own: true, want: "127.0.0.1:7070"},
		"behind a NAT":                {last: gone, want: gone},
		"DHCP has moved it":           {last: gone, own: true, want: present, warns: true},
		"the flag has the old one":    {last: gone, own: true, flag: gone, want: gone, warns: true},
		"the flag has a new one":      {last: gone, own: true, flag: "host:1", want: "host:1"},
		"a name in the flag, earlier": {last: "host:1", want: "host:1"},
	} {
		core, lines := observer.New(zap.WarnLevel)
		f := Flags{one: onePort{saved: &joining.Membership{Listen: ":7070", Advertise: test.last, OwnAddress: test.own}}}
		got := f.chooseAddress(&coordinator.Config{Listen: ":7070", Listener: everywhere{}, Advertise: test.flag, Log: zap.New(core)}, "")
		if got != test.want || (lines.Len() > 0) != test.warns {
			t.Errorf("%s: it advertises %s with %d warnings, want %s", name, got, lines.Len(), test.want)
		}
	}
}

func TestACoordinatorAsksItselfLastToJoin(t *testing.T) {
	cfg := &coordinator.Config{Listener: everywhere{}, Advertise: "nat:1", Join: []string{"127.0.0.1:7070", "nat:1", "127.0.0.1:7071", "other:7070"}}
	if got, want := othersFirst(cfg), []string{"127.0.0.1:7071", "other:7070", "127.0.0.1:7070", "nat:1"}; !slices.Equal(got, want) {
		t.Errorf("it asks %v, want %v", got, want)
	}
}

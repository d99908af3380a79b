package serving

import (
	"cmp"
	"net"
	"slices"

	"go.uber.org/zap"

	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/port"
	"convoy/internal/coordinator"
	"convoy/internal/lists"
)

// chooseAddress returns the address that a coordinator with one port advertises. local is the IP
// address from which it has just joined, or "".
func (f Flags) chooseAddress(cfg *coordinator.Config, local string) string {
	host, number, _ := net.SplitHostPort(cfg.Listener.Addr().String())
	everywhere, last := net.ParseIP(host).IsUnspecified(), cmp.Or(f.one.saved, &joining.Membership{})
	lastHost, _, _ := net.SplitHostPort(last.Advertise)
	lost := last.OwnAddress && !port.IsLocalIP(lastHost) // a NAT's address never was this machine's
	unchanged := cfg.Advertise == last.Advertise || cfg.Advertise == "" && cfg.Listen == last.Listen
	if last.Advertise != "" && unchanged {
		if !lost {
			return last.Advertise
		}
		if local = port.LocalIPForReaching(cfg.Join); cfg.Advertise != "" || local == "" || !everywhere {
			cfg.Log.Warn("this machine has lost the address that the coordinator advertises", zap.String("address", last.Advertise),
				zap.String("advice", "if it has another one for good, restart the coordinator with that in --advertise"))
			return last.Advertise
		}
		cfg.Log.Warn("this machine has another address, which the coordinator advertises", zap.String("address", net.JoinHostPort(local, number)),
			zap.String("advice", "workers and logins that know no other coordinator need it in `worker --join ADDR` and `coordinator login ADDR`"))
	}
	if cfg.Advertise == "" && everywhere && local != "" {
		return net.JoinHostPort(local, number)
	}
	return cmp.Or(cfg.Advertise, port.AddressToAdvertise(cfg.Listener.Addr()))
}

// othersFirst returns the addresses of --join, with this coordinator's own at the end. A member that
// has lost its folder finds that in a new token's line. Its port is open, but does not answer yet.
func othersFirst(cfg *coordinator.Config) []string {
	listening, number, _ := net.SplitHostPort(cfg.Listener.Addr().String())
	isOwn := func(address string) bool {
		host, at, _ := net.SplitHostPort(address)
		local := host == listening || net.ParseIP(listening).IsUnspecified() && port.IsLocalIP(host)
		return address == cfg.Advertise || at == number && local
	}
	return append(slices.DeleteFunc(slices.Clone(cfg.Join), isOwn), lists.Where(cfg.Join, isOwn)...)
}

// saveAddresses gives cfg the addresses of the others, and saves this coordinator's own.
func (f Flags) saveAddresses(cfg *coordinator.Config, m *joining.Membership) error {
	before, typed := *m, cfg.Join
	if len(typed) > 0 {
		m.Typed = typed
	}
	cfg.Join = slices.DeleteFunc(m.Addresses(), func(a string) bool { // another member may have its earlier address
		return a == cfg.Advertise || a == before.Advertise && !slices.Contains(typed, a)
	})
	host, _, _ := net.SplitHostPort(cfg.Listen)
	_, number, _ := net.SplitHostPort(cfg.Listener.Addr().String()) // port 0 must not change with each start
	advertised, _, _ := net.SplitHostPort(cfg.Advertise)
	m.Listen, m.Advertise = net.JoinHostPort(host, number), cfg.Advertise
	m.OwnAddress = port.IsLocalIP(advertised) || before.OwnAddress && before.Advertise == m.Advertise
	if f.one.saved == nil || before.Listen != m.Listen || before.Advertise != m.Advertise {
		return m.Save()
	}
	if before.OwnAddress != m.OwnAddress || !slices.Equal(before.Typed, m.Typed) {
		_ = m.Save() // a coordinator must start on a full disk
	}
	return nil
}

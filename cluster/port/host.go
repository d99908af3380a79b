package port

import (
	"net"
	"net/netip"
	"slices"
)

// Reachable returns the address at which other machines are most likely to reach a listener. It
// replaces a host that means all interfaces with this machine's IP address, because in most home and
// office networks a machine's name does not resolve.
func Reachable(listening net.Addr) string {
	host, number, _ := net.SplitHostPort(listening.String()) // a listener's address has a port
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = ownIP()
	}
	return net.JoinHostPort(host, number)
}

// Toward returns this machine's IP address on the route to the first of some addresses that has one,
// or else on the default route. It returns "" if only loopback has a route.
func Toward(addresses []string) string {
	// Connecting a UDP socket only looks up the route, and sends nothing. The last address is
	// reserved for documentation (RFC 5737).
	for _, address := range append(slices.Clip(addresses), "203.0.113.1:9") {
		if conn, err := net.Dial("udp", address); err == nil {
			ip := conn.LocalAddr().(*net.UDPAddr).IP
			if hangUp(conn); !ip.IsLoopback() {
				return ip.String()
			}
		}
	}
	return ""
}

// ownIP returns the address of the default route's interface, or else of the first interface that
// is up, or else loopback.
func ownIP() string {
	if ip := Toward(nil); ip != "" {
		return ip
	}
	best := "127.0.0.1"
	interfaces, _ := net.Interfaces() // none after an error
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			switch n, is := a.(*net.IPNet); {
			case !is || i.Flags&net.FlagUp == 0 || !n.IP.IsGlobalUnicast():
			case n.IP.To4() != nil:
				return n.IP.String()
			default:
				best = n.IP.String()
			}
		}
	}
	return best
}

// IsOwn reports whether a host is an IP address of this machine, and not that of a NAT before it.
func IsOwn(host string) bool {
	addresses, _ := net.InterfaceAddrs() // none after an error
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, is := a.(*net.IPNet)
		return is && n.IP.Equal(net.ParseIP(host))
	})
}

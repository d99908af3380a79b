package port

import (
	"net"
	"net/netip"
	"slices"
)

// AddressToAdvertise returns the host:port at which other hosts are most likely to reach a listener. It
// replaces a wildcard host, such as 0.0.0.0, with this host's IP address. It does not use the host name,
// because host names do not resolve in most home and office networks.
func AddressToAdvertise(listening net.Addr) string {
	host, number, _ := net.SplitHostPort(listening.String()) // cannot fail, because a listener's address always has a port
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = defaultRouteLocalIP()
	}
	return net.JoinHostPort(host, number)
}

// LocalIPForReaching returns the local IP address that this host would use to reach the first routable one of the given
// addresses, or else the address on the default route. It returns "" if only loopback routes exist.
func LocalIPForReaching(addresses []string) string {
	// Connecting a UDP socket only looks up the route, and sends no packet. The appended address is
	// reserved for documentation (RFC 5737), so it selects the default route.
	for _, address := range append(slices.Clip(addresses), "203.0.113.1:9") {
		if conn, err := net.Dial("udp", address); err == nil {
			ip := conn.LocalAddr().(*net.UDPAddr).IP
			if closeQuietly(conn); !ip.IsLoopback() {
				return ip.String()
			}
		}
	}
	return ""
}

// defaultRouteLocalIP returns this host's IP address on the default route. Without a default route, it
// returns a global unicast address of an interface that is up, preferably IPv4, or else the loopback address.
func defaultRouteLocalIP() string {
	if ip := LocalIPForReaching(nil); ip != "" {
		return ip
	}
	best := "127.0.0.1"
	interfaces, _ := net.Interfaces() // after an error the list is empty, and loopback is used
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

// IsLocalIP reports whether host is the IP address of one of this host's network interfaces. It returns false
// for the public address of a NAT in front of this host.
func IsLocalIP(host string) bool {
	addresses, _ := net.InterfaceAddrs() // after an error the list is empty, and no address counts as local
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, is := a.(*net.IPNet)
		return is && n.IP.Equal(net.ParseIP(host))
	})
}

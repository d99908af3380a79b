package host

import (
	"net/netip"
	"slices"
)

// Socket is a TCP socket that a process of this machine has open.
type Socket struct {
	Inode string // only on Linux

	local netip.AddrPort
	own   bool // it belongs to this account or to root
}

// SocketsAt returns the sockets whose own end is an address, including listeners on all interfaces.
func SocketsAt(address netip.AddrPort) []Socket {
	return slices.DeleteFunc(sockets(address.Port()), func(s Socket) bool {
		ip := s.local.Addr().Unmap()
		return s.local.Port() != address.Port() || !ip.IsUnspecified() && ip != address.Addr().Unmap()
	})
}

// IsOwnSocket reports whether an address of this machine is in use, and only by this account or by root,
// who can read this account's files anyway. It is false if the operating system does not tell.
func IsOwnSocket(address netip.AddrPort) bool {
	const looks = 3 // a socket can be missing from a table that changes while it is read
	for range looks {
		if found := SocketsAt(address); len(found) > 0 {
			return !slices.ContainsFunc(found, func(s Socket) bool { return !s.own })
		}
	}
	return false
}

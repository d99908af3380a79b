//go:build !linux

package local

import "net/netip"

// ownerOf knows nobody: only Linux tells which process has a socket. Links then cut
// those connections of a process that others opened, not its own.
func ownerOf(netip.AddrPort, map[int]string) string { return "" }

//go:build !linux

package local

import (
	"errors"
	"net/netip"
)

// ownerOf always returns "": only Linux tells which process has a socket. Links
// then cut those connections of a process that others opened, not its own.
func ownerOf(netip.AddrPort, map[int]string) string { return "" }

// Pins says whether Options.Pin works on this system.
const Pins = false

func (c *Cluster) pinned(_ string, start func() error) error {
	if c.o.Pin {
		return errors.New("only Linux pins processes to cores: leave the option out")
	}
	return start()
}

//go:build !linux

package local

import "errors"

// Pins says whether Options.Pin works on this system.
const Pins = false

func (c *Cluster) pinned(_ string, start func() error) error {
	if c.o.Pin {
		return errors.New("only Linux pins processes to cores: leave the option out")
	}
	return start()
}

//go:build unix

package local

import (
	"os"
	"syscall"
)

func askToLeave(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

func goOn(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// contain has nothing to do: bound says all that a Unix knows of a child.
func contain(*os.Process) error { return nil }

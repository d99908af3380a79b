//go:build unix

package local

import (
	"os"
	"syscall"
)

func askToLeave(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

func goOn(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// contain does nothing on Unix, where bound has already set all attributes of the child.
func contain(*os.Process) error { return nil }

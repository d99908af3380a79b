package local

import (
	"os"
	"syscall"
)

// bound keeps a terminal's interrupt from a child: this process decides. macOS does
// not end a child with this process whatever happens.
func bound() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func halt(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

//go:build unix

package page

import (
	"os"
	"syscall"
)

// startedByPrompt tells an interactive shell, which gives each command a process group of its own, from a script
// in the same terminal.
func startedByPrompt() bool { return syscall.Getpgrp() == os.Getpid() }

//go:build unix

package external

import (
	"os/exec"
	"syscall"
)

// killAsGroup makes the context of cmd kill its children too. On Linux the process also dies with the
// thread that starts it, so lock the goroutine to its thread until Wait returns.
func killAsGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dieWithParent(cmd.SysProcAttr)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

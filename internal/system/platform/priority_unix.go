//go:build unix && !linux

package platform

import "syscall"

// LowerPriority gives this process the lowest CPU priority for good.
func LowerPriority() error { return syscall.Setpriority(syscall.PRIO_PROCESS, 0, 20) }

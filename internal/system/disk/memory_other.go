//go:build unix && !linux

package disk

import "syscall"

// inMemory is false, because these systems keep their temporary folders on a disk.
func inMemory(*syscall.Statfs_t) bool { return false }

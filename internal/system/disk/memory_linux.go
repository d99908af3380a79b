package disk

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func inMemory(s *syscall.Statfs_t) bool { return s.Type == unix.TMPFS_MAGIC }

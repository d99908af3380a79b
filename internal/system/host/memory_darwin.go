package host

import (
	"math"

	"golang.org/x/sys/unix"
)

func systemMemory() int64 {
	if n, err := unix.SysctlUint64("hw.memsize"); err == nil {
		return known(n)
	}
	return math.MaxInt64
}

package threads

import (
	"time"

	"golang.org/x/sys/unix"
)

// clock returns the CPU time of the calling thread, so other work on the machine does not count.
func clock() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // every Linux has this clock
	return time.Duration(t.Nano())
}

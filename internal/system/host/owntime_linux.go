package host

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// OwnTime returns the CPU time of a function that computes on the calling thread. Other programs
// on its core do not count.
func OwnTime(do func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	now := func() time.Duration {
		var t unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // every Linux has this clock
		return time.Duration(t.Nano())
	}
	began := now()
	do()
	return now() - began
}

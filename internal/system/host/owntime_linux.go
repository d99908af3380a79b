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
	began := readClock(unix.CLOCK_THREAD_CPUTIME_ID)
	do()
	return readClock(unix.CLOCK_THREAD_CPUTIME_ID) - began
}

// ProcessTime returns the CPU time that this process has used.
func ProcessTime() time.Duration { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }

func readClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // every Linux has both clocks
	return time.Duration(t.Nano())
}

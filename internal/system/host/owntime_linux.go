package host

import (
	"fmt"
	"os"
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

// ProcessTime returns the CPU time that this process has used. It leaves out the monitor of Go's
// runtime, which runs no goroutine and wakes by the clock.
func ProcessTime() time.Duration { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) - monitorTime() }

// monitorTime returns the CPU time of the monitor, or 0 without /proc. That is the first thread that
// the runtime starts, and Linux lists threads in the order of their start.
func monitorTime() time.Duration {
	tasks, err := os.Open("/proc/self/task")
	if err != nil {
		return 0
	}
	defer func() { _ = tasks.Close() }() // only read
	var nanos int64
	if names, _ := tasks.Readdirnames(2); len(names) == 2 {
		b, _ := os.ReadFile("/proc/self/task/" + names[1] + "/schedstat")
		_, _ = fmt.Sscan(string(b), &nanos)
	}
	return time.Duration(nanos)
}

func readClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // every Linux has both clocks
	return time.Duration(t.Nano())
}

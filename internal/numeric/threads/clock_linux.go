package threads

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// CanSimulate says whether this system has what Simulate needs.
const CanSimulate = true

func systemThread() int { return unix.Gettid() }

// clock returns the CPU time of the calling thread, so other work on the machine does not count.
func clock() time.Duration { return read(unix.CLOCK_THREAD_CPUTIME_ID) }

// otherThreads returns the CPU time of all other threads of the process.
func otherThreads() time.Duration { return read(unix.CLOCK_PROCESS_CPUTIME_ID) - clock() }

// stalled reports whether the CPU time of a thread of this process stands still, while the caller's
// advances. Where these clocks are coarse or unavailable, no thread is ever stalled.
func stalled(thread int) bool {
	id := uintptr(^thread<<3 | 6) // as pthread_getcpuclockid makes it
	before := read(id)
	first, second := clock(), clock()
	return before > 0 && second > first && read(id) == before
}

func read(id uintptr) time.Duration {
	var t unix.Timespec
	// An error leaves the time 0. A call that Go's scheduler knew of would keep its monitor busy.
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&t)), 0)
	return time.Duration(t.Nano())
}

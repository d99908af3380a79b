package threads

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// CanImagine says whether this system has what Imagine needs.
const CanImagine = true

func systemThread() int { return unix.Gettid() }

// clock returns the CPU time of the calling thread, so other work on the machine does not count.
func clock() time.Duration {
	var t unix.Timespec
	// Every Linux has this clock. A call that Go's scheduler knew of would keep its monitor busy.
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_THREAD_CPUTIME_ID, uintptr(unsafe.Pointer(&t)), 0)
	return time.Duration(t.Nano())
}

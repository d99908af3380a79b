package host

import (
	"fmt"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// systemMemory counts swap space as memory, but for a container: a job that swaps
// still runs, and a container's limit was given on purpose.
func systemMemory() int64 {
	least := cgroupMemory(os.DirFS("/"))
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		least = min(least, known((uint64(info.Totalram)+uint64(info.Totalswap))*uint64(info.Unit)))
	}
	// These limits count addresses. Go keeps those of memory that it has given back, and
	// AlexNet's coordinator, which holds 600 MB, needs 1.3 GB of them.
	if limit, set := resourceLimit(unix.RLIMIT_DATA); set {
		least = min(least, limit/5*2)
	}
	if limit, set := resourceLimit(unix.RLIMIT_AS); set {
		least = min(least, limit/5*2, max(limit-reserved(), 2*programBytes)/2)
	}
	return least
}

func resourceLimit(resource int) (bytes int64, set bool) {
	var limit unix.Rlimit
	err := unix.Getrlimit(resource, &limit)
	return known(limit.Cur), err == nil && limit.Cur != math.MaxUint64
}

// arenaBytes is how many addresses Go reserves at a time for its heap.
const arenaBytes = 64 << 20

// reserved returns how many of this process's addresses cannot hold data: the program's code, about
// 1.1 GiB for the tables of Go's allocator, and the unused end of the heap.
func reserved() int64 {
	var all, data, other int64 // pages
	if _, err := fmt.Sscan(lines(os.DirFS("/"), "proc/self/statm")[0], &all, &other, &other, &other, &other, &data); err != nil {
		return 0
	}
	return (all-data)*int64(os.Getpagesize()) + arenaBytes
}

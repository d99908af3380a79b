package host

import (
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
	for _, resource := range []int{unix.RLIMIT_DATA, unix.RLIMIT_AS} {
		var limit unix.Rlimit
		if unix.Getrlimit(resource, &limit) == nil && limit.Cur != math.MaxUint64 {
			// These count addresses. Go keeps those of memory that it has given back, and
			// AlexNet's coordinator, which holds 600 MB, needs 1.3 GB of them.
			least = min(least, known(limit.Cur)/5*2)
		}
	}
	return least
}

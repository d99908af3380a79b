package host

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Memory returns how many bytes this process can use: the smallest of the machine's memory, the
// limits of its containers, of its Slurm task and of the process, and GOMEMLIMIT. It returns math.MaxInt64 if
// the system does not say.
var Memory = sync.OnceValue(func() int64 {
	return min(systemMemory(), slurmMemory(os.Getenv), debug.SetMemoryLimit(-1))
})

// MakeRoom returns garbage to the system if this many more bytes would not fit otherwise. Call it
// before a large allocation: the collector reacts only afterwards.
func MakeRoom(bytes int64) {
	use := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(use)
	if int64(use[0].Value.Uint64()-use[1].Value.Uint64()) > Memory()/10*9-bytes {
		debug.FreeOSMemory()
	}
}

// known converts a system's unsigned limit.
func known(bytes uint64) int64 {
	if bytes == 0 || bytes > math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(bytes)
}

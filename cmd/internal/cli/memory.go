package cli

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"convoy/internal/system/host"
)

// garbage is about how many bytes of garbage accumulate before a collection. They fit into the
// third-level cache, because received gradients reuse this memory.
const garbage = 24 << 20

// leastHeap is the smallest heap that Go's collector assumes, at GOGC=100.
const leastHeap = 4 << 20

// headroom is the divisor for the part of the memory that Go may not use: the system also
// counts stacks, files and the runtime's own memory.
const headroom = 20

// leastHeadroom is for the shards and chunks that are allocated while a collection runs.
const leastHeadroom = 16 << 20

// memoryPerCore is the least memory for each core that Go uses. Each has a thread and caches in the
// allocator, and may load a shard of the data set while the others load theirs.
const memoryPerCore = 16 << 20

// TendMemory makes Go collect garbage at a fixed amount instead of in proportion to the bytes
// in use. A state and its gradients can take a gigabyte without any pointers to follow, and a
// NATS server with an almost empty heap would collect a hundred times a step. It also sets a
// memory limit below the machine's or the container's. It does not change GOGC or GOMEMLIMIT
// if the user has set them. A small process on a large machine also gets fewer cores.
func TendMemory() {
	if cores := max(2, host.Memory()/memoryPerCore); cores < int64(runtime.GOMAXPROCS(0)) {
		runtime.GOMAXPROCS(int(cores))
	}
	if limit := host.Memory(); os.Getenv("GOMEMLIMIT") == "" && limit < math.MaxInt64 {
		debug.SetMemoryLimit(limit - max(limit/headroom, min(leastHeadroom, limit/4)))
	}
	if os.Getenv("GOGC") == "" {
		tend(&mark{percent: 100})
	}
}

// mark is unreachable, so each collection runs its finalizer. It is larger than 16 bytes:
// smaller objects without pointers share memory and can outlive a collection.
type mark struct {
	percent int
	_       [3]int
}

func tend(m *mark) {
	runtime.SetFinalizer(m, func(m *mark) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		percent := percentFor(live[0].Value.Uint64())
		if change := percent - m.percent; 4*max(change, -change) > m.percent {
			m.percent = percent
			debug.SetGCPercent(percent)
		}
		tend(m)
	})
}

// percentFor returns GOGC for a process with that many live bytes.
func percentFor(live uint64) int {
	return int(min(max(garbage*100/max(live, 1), 10), garbage*100/leastHeap))
}

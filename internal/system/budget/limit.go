package budget

import (
	"runtime/metrics"
	"time"
)

const (
	// unmeasuredBytes stands for the memory of a process outside Go's heap: its code, stacks and runtime.
	unmeasuredBytes = 48 << 20
	// minLimitDivisor leaves an eighth of the memory to the budget, even if jobs take nearly all of it.
	// Those jobs need messages too, and their estimates include them.
	minLimitDivisor = 8
	// heapSampleInterval is the least time between two readings of the heap's size.
	heapSampleInterval = 10 * time.Millisecond
)

// freeMemoryLimit sizes a budget from the memory that the rest of the process uses. It measures that
// memory, and so includes jobs, models and caches without having to know them.
type freeMemoryLimit struct {
	totalBytes int64
	// otherBytes is the live heap after the garbage collection gcCycle, without the budget's buffers.
	otherBytes int64
	gcCycle    uint64
	sampledAt  time.Time
}

func (l *freeMemoryLimit) limitFor(usedBytes int64) int64 {
	if now := time.Now(); now.Sub(l.sampledAt).Abs() >= heapSampleInterval {
		samples := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}}
		metrics.Read(samples)
		// The live heap changes only with a collection. Between two, it is older than usedBytes.
		if cycle := samples[0].Value.Uint64(); cycle != l.gcCycle {
			l.gcCycle, l.otherBytes = cycle, max(0, int64(samples[1].Value.Uint64())-usedBytes)
		}
		l.sampledAt = now
	}
	return max((l.totalBytes-unmeasuredBytes-l.otherBytes)/2, l.totalBytes/minLimitDivisor)
}

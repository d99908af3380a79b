package strips

import (
	"unsafe"

	"convoy/internal/numeric/threads"
)

// A LineFetch is a thread's software prefetch queue. It lists contiguous ranges
// of memory that the thread needs for its next strip. On amd64, the loops of
// depthwise convolutions, lazy producers and listeners prefetch these ranges
// into the L2 cache while they compute. Each loop advances by as many bytes as
// memory delivers during the loop, because a core drops prefetches that are
// issued faster.
//
// internal/gen depends on the layout.
type LineFetch struct {
	nextAddress, endAddress uintptr // the address range that remains to be prefetched of the current run
	waitingRunsTopOffset    uintptr // the used size of waitingRuns, in bytes; these runs start in last-in, first-out order
	waitingRuns             [6]lineRun
}

// A lineRun is a range of addresses, [startAddress, endAddress), that waits to
// be prefetched.
type lineRun struct{ startAddress, endAddress uintptr }

var prefetchQueueByThread = threads.NewLocal[LineFetch]()

// ThreadPrefetchQueue returns the thread's software prefetch queue.
func ThreadPrefetchQueue(th *threads.Thread) *LineFetch { return prefetchQueueByThread.Of(th) }

// Clear empties the prefetch queue.
func (f *LineFetch) Clear() { f.nextAddress, f.endAddress, f.waitingRunsTopOffset = 0, 0, 0 }

// Push queues the given number of floats at the address first for prefetching, before all ranges that are
// already waiting.
func (f *LineFetch) Push(first unsafe.Pointer, floats int) {
	const size = unsafe.Sizeof(lineRun{})
	f.waitingRuns[f.waitingRunsTopOffset/size] = lineRun{uintptr(first), uintptr(first) + uintptr(4*floats)}
	f.waitingRunsTopOffset += size
}

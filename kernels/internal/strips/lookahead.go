package strips

import (
	"unsafe"

	"convoy/internal/numeric/threads"
)

// A LineFetch is runs of contiguous memory that a thread needs for its next strip. The loops of amd64
// prefetch them into the second-level cache while they compute: those of depthwise convolutions, and those
// of formulas and listeners. Each loop advances by as many bytes as memory delivers in its time, because
// a core drops the prefetches that come faster.
//
// internal/gen depends on the layout.
type LineFetch struct {
	at, end uintptr // what is left of the current run
	waiting uintptr // the bytes in runs of those that have not started; the last starts first
	runs    [6]lineRun
}

type lineRun struct{ at, end uintptr }

var lineFetches = threads.NewLocal[LineFetch]()

// LineFetchOf returns the LineFetch of a thread.
func LineFetchOf(th *threads.Thread) *LineFetch { return lineFetches.Of(th) }

// Clear forgets all runs.
func (f *LineFetch) Clear() { f.at, f.end, f.waiting = 0, 0, 0 }

// Push adds a run of some floats in front of those that wait.
func (f *LineFetch) Push(first unsafe.Pointer, floats int) {
	const size = unsafe.Sizeof(lineRun{})
	f.runs[f.waiting/size] = lineRun{uintptr(first), uintptr(first) + uintptr(4*floats)}
	f.waiting += size
}

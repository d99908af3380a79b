//go:build generator

package main

// memoryCyclesPerCacheLine is about how many CPU cycles main memory takes to
// deliver a cache line to one core. Kernels pace their prefetches by it,
// because a core drops prefetches that are issued faster.
const memoryCyclesPerCacheLine = 15

// A queuePrefetcher emits code that works through a thread's software prefetch
// queue (strips.LineFetch) from within a kernel's loop. One register points to
// the queue, and another holds the next address to prefetch. The zero value
// emits nothing.
type queuePrefetcher struct {
	*assembler
	queuePtr, nextAddress intReg
}

func prefetchQueueFieldOffset(name string) int { return offsetOf("lineFetch." + name) }

// newQueuePrefetcher loads the state of the thread's prefetch queue into two
// registers. The field at queueArgOffset of the kernel's argument struct points
// to the queue. On arm64, or if fewer than two registers are free, it returns a
// prefetcher that emits nothing.
func (a *assembler) newQueuePrefetcher(queueArgOffset int) queuePrefetcher {
	if a.isARM64() || len(a.freeIntRegs) < 2 {
		return queuePrefetcher{}
	}
	f := queuePrefetcher{a, a.loadArg(queueArgOffset), a.allocIntReg()}
	a.loadInt(f.nextAddress, f.queuePtr, prefetchQueueFieldOffset("nextAddress"))
	return f
}

// prefetchCyclesWorthOfLines prefetches as many bytes into the L2 cache as
// memory delivers in the given number of CPU cycles. If the current address
// range is finished, it first takes the next range from the prefetch queue.
func (f queuePrefetcher) prefetchCyclesWorthOfLines(cycles int) {
	if f.assembler == nil {
		return
	}
	bytes, running, done := cycles*cacheLineBytes/memoryCyclesPerCacheLine, f.newLabel(), f.newLabel()
	end, waiting := memAt(f.queuePtr, prefetchQueueFieldOffset("endAddress")), memAt(f.queuePtr, prefetchQueueFieldOffset("waitingRunsTopOffset"))
	f.emitLine("CMPQ %s, %v", f.nextAddress, end)
	f.emitLine("JCS %s", running)
	f.emitLine("CMPQ %v, $0", waiting)
	f.emitLine("JEQ %s", done)
	f.emitLine("SUBQ $%d, %v", sizeOf("lineRun"), waiting)
	ofRun := func(field string) {
		f.emitLine("MOVQ %v, %s", waiting, f.nextAddress)
		f.emitLine("MOVQ %v, %s", memOperand{f.queuePtr, f.nextAddress, 1, prefetchQueueFieldOffset("waitingRuns") + offsetOf(field)}, f.nextAddress)
	}
	ofRun("lineRun.endAddress")
	f.emitLine("MOVQ %s, %v", f.nextAddress, end)
	ofRun("lineRun.startAddress")
	f.placeLabel(running)
	for offset := 0; offset < bytes; offset += cacheLineBytes {
		f.prefetchL2(memAt(f.nextAddress, offset))
	}
	f.addConst(f.nextAddress, bytes)
	f.placeLabel(done)
}

// saveAndRelease stores the next address to prefetch back into the prefetch
// queue, and frees the prefetcher's registers.
func (f queuePrefetcher) saveAndRelease() {
	if f.assembler != nil {
		f.emitLine("MOVQ %s, %v", f.nextAddress, memAt(f.queuePtr, prefetchQueueFieldOffset("nextAddress")))
		f.releaseIntRegs(f.queuePtr, f.nextAddress)
	}
}

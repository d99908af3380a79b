package testenv

import (
	"runtime"
	"testing"
)

// This file counts what code allocates.
//
// Go counts only for the whole process. So use this package in tests that are not parallel, and
// for code whose work does not depend on timing. For a server or a training run, count the cause
// instead, such as the bytes that it reads.
//
// Under the race detector (skip.Race) sync.Pool drops some of what it is given, so that
// code which draws on one allocates.

// SteadyAllocs returns how many allocations a call of f costs: the least of several
// measurements. testing.AllocsPerRun counts those of the whole process, so that
// on a loaded machine the runtime's own can get into one of them; what f itself
// allocates is in all.
func SteadyAllocs(f func()) float64 {
	least := testing.AllocsPerRun(5, f)
	for range 4 {
		least = min(least, testing.AllocsPerRun(5, f))
	}
	return least
}

// FewAllocs is SteadyAllocs for an f that takes long: it calls f until a call allocates
// nothing, at most twenty times, and returns the fewest allocations of one. Unlike
// testing.AllocsPerRun it leaves two cores to f. It allows no more, because the
// runtime and sync.Pool fill a cache for each core on which f happens to run.
func FewAllocs(f func()) uint64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(min(2, runtime.GOMAXPROCS(0))))
	var before, after runtime.MemStats
	least := ^uint64(0)
	for range 20 { // the runtime's own get into more than one of them on a busy machine
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if least = min(least, after.Mallocs-before.Mallocs); least == 0 {
			break
		}
	}
	return least
}

// AllocatedBytes returns how many bytes one call of f allocates. It runs f on one core, so that the result
// does not depend on the number of cores.
func AllocatedBytes(f func()) uint64 {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

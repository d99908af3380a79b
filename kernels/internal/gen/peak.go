//go:build generator

package main

import "slices"

// numPeakFLOPSAccumulators is the number of independent FMA chains in the
// benchmark of peak throughput. To keep the FMA units busy, it must exceed the
// FMA latency times the number of FMAs issued in a cycle. 12 does so on every
// processor so far.
const numPeakFLOPSAccumulators = 12

// clockBenchmarkAddsPerIteration is the number of integer additions in one
// iteration of the loop that measures the CPU's clock frequency. Each addition
// depends on the previous one, so it takes one cycle.
const clockBenchmarkAddsPerIteration = 64

// emitPeakThroughputBenchmarks emits the micro-benchmarks with which
// kernels.Peak and kernels.IntegerPeak measure a core's peak arithmetic
// throughput and its clock frequency.
func emitPeakThroughputBenchmarks(w *kernelGroupWriter) {
	w.emitKernel(".fma", "peakFMA", "n *uintptr", func(a *assembler) {
		sums, x, y := a.allocVecRegs(numPeakFLOPSAccumulators), a.allocVecReg(), a.allocVecReg()
		a.zero(append(sums, x, y)...)
		a.countedLoop(a.loadArg(0), func() {
			for _, v := range sums {
				a.fma(v, x, y)
			}
		})
	})
	integers := func(entry, name string, useVNNI bool) {
		w.emitKernel(entry, name, "n *uintptr", func(a *assembler) {
			k := newInt16GEMMKernel(a, numPeakFLOPSAccumulators/(16/a.lanes), 1, layoutRowMajor, useVNNI)
			k.zero(slices.Concat(k.accumulators, k.neonUpperHalfAccumulators, k.bVectors, k.tmp)...)
			a.countedLoop(a.loadArg(0), func() { forEachIndex(k.tileRows, func(i int) { k.accumulateRow(i, k.bVectors[0]) }) })
		})
	}
	integers(".integers", "peakIntegers", false)
	if w.name == "avx512" {
		integers(".vnni", "peakVNNI", true)
	}
	w.emitKernel(".clock", "peakClock", "n *uintptr", func(a *assembler) {
		p, q := a.loadArg(0), a.loadArg(0)
		a.countedLoop(a.loadArg(0), func() {
			for range clockBenchmarkAddsPerIteration {
				a.addInt(p, q)
			}
		})
	})
	w.setDispatchTableEntry(".flops", 2*numPeakFLOPSAccumulators*w.lanes)
	w.setDispatchTableEntry(".cycles", clockBenchmarkAddsPerIteration)
}

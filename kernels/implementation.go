package kernels

import (
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
)

// Variable is the name of the environment variable that selects the kernels' instruction set.
const Variable = isa.OverrideEnvVariable

// CheckVariable returns an error if CONVOY_KERNELS names an instruction set that this CPU lacks, or an
// unknown one. In that case the kernels use the fastest available instruction set.
func CheckVariable() error {
	_, err := isa.SetByNameOrFastest(os.Getenv(Variable))
	return err
}

// Implementation returns the name of the implementation in use: avx512, avx2,
// neon or generic.
func Implementation() string { return isa.Active.String() }

// peakFLOPSBenchmarks holds the micro-benchmarks that measure a core's peak arithmetic throughput and its
// clock. They work only on registers. The argument of each loop is its number of repetitions.
type peakFLOPSBenchmarks struct {
	fma            func(n *uintptr) // runs independent chains of fused multiply-adds
	flops          int              // floating-point operations in one repetition of the FMA benchmark loop
	integers, vnni func(n *uintptr) // do twice as many multiply-adds as fma, on 16-bit integers; vnni needs AVX-512
	clock          func(n *uintptr) // runs a chain of dependent additions, to measure the clock frequency
	cycles         int              // CPU cycles in one repetition of the clock loop, or 0 if there is none
}

var peaks = isa.Table[peakFLOPSBenchmarks]{isa.Generic: {fma: genericPeakFMA, integers: genericPeakIntegers, flops: 2 * 4}}

// benchmarkSink receives the results of the generic peak benchmarks, so that the compiler cannot remove
// their loops as dead code.
var benchmarkSink atomic.Bool

func genericPeakFMA(n *uintptr) {
	x, sums := float32(0.5), [4]float32{1, 2, 3, 4}
	for range *n {
		for i, s := range sums {
			sums[i] = isa.FMA(s, x, x)
		}
	}
	benchmarkSink.Store(sums[0] > 0)
}

func genericPeakIntegers(n *uintptr) {
	sums := [4]int32{1, 2, 3, 4}
	for range *n {
		for i, s := range sums {
			sums[i] += int32(int16(s))*int32(int16(*n)) + int32(int16(s>>16))*int32(int16(*n>>16))
		}
	}
	benchmarkSink.Store(sums[0] > 0)
}

// Peak measures the peak throughput of the active instruction set, and takes about the duration d.
// gflops is the total GFLOP/s of the given number of threads, with all operands in registers. gigahertz
// is the clock frequency while all threads are busy, or 0 if the implementation cannot measure it. Each
// result is the best of a few measurements, because it serves as an upper bound.
func Peak(threads int, d time.Duration) (gflops, gigahertz float64) {
	p := NewPool(threads)
	defer p.Close()
	loops := peaks.Active()
	gflops = p.repetitionsPerSecond(d/2, loops.fma) * float64(loops.flops) / 1e9
	if loops.clock != nil {
		gigahertz = p.repetitionsPerSecond(d/2, loops.clock) * float64(loops.cycles) / float64(threads) / 1e9
	}
	return gflops, gigahertz
}

// IntegerPeak is like Peak, but measures multiply-adds of 16-bit integers. It returns billions of
// operations per second.
func IntegerPeak(threads int, d time.Duration) float64 {
	p := NewPool(threads)
	defer p.Close()
	loops := peaks.Active()
	loop := loops.integers
	if loops.vnni != nil && cpu.X86.HasAVX512VNNI {
		loop = loops.vnni
	}
	return p.repetitionsPerSecond(d, loop) * float64(2*loops.flops) / 1e9
}

// repetitionsPerSecond runs the benchmark loop f on all threads for about the duration d. It returns the
// loop's total repetitions per second in the best of several measurements.
func (p *Pool) repetitionsPerSecond(d time.Duration, f func(n *uintptr)) float64 {
	const measurements, calls = 5, 16 // each call of the benchmark loop takes a few microseconds
	repetitions := uintptr(1000)
	run := func(int) {
		for range calls {
			f(&repetitions)
		}
	}
	best := 0.0
	for range measurements {
		done, begin := 0, time.Now()
		for done == 0 || time.Since(begin) < d/measurements {
			p.Run(8*p.Threads(), run)
			done += 8 * p.Threads()
		}
		best = max(best, float64(done*calls)*float64(repetitions)/time.Since(begin).Seconds())
	}
	return best
}

package kernels

import (
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"convoy/kernels/internal/isa"
)

// Variable is the environment variable that selects an implementation by name.
const Variable = isa.Variable

// CheckVariable returns an error if Variable names no implementation that this machine has. The
// kernels then use the fastest one.
func CheckVariable() error {
	_, err := isa.Choose(os.Getenv(Variable))
	return err
}

// Implementation returns the name of the implementation in use: avx512, avx2,
// neon or generic.
func Implementation() string { return isa.Active.String() }

// peakLoops are loops that use no memory. Each takes the number
// of its repetitions.
type peakLoops struct {
	fma            func(n *uintptr) // products into independent sums
	flops          int              // floating-point operations per repetition of fma
	integers, vnni func(n *uintptr) // twice as many products of 16-bit integers; vnni only with AVX-512
	clock          func(n *uintptr) // additions that each need the one before
	cycles         int              // cycles per repetition of clock, or 0 if clock is nil
}

var peaks = isa.Table[peakLoops]{isa.Generic: {fma: genericPeakFMA, integers: genericPeakIntegers, flops: 2 * 4}}

// genericPeakSum keeps the compiler from removing the sums.
var genericPeakSum atomic.Bool

func genericPeakFMA(n *uintptr) {
	x, sums := float32(0.5), [4]float32{1, 2, 3, 4}
	for range *n {
		for i, s := range sums {
			sums[i] = isa.FMA(s, x, x)
		}
	}
	genericPeakSum.Store(sums[0] > 0)
}

func genericPeakIntegers(n *uintptr) {
	sums := [4]int32{1, 2, 3, 4}
	for range *n {
		for i, s := range sums {
			sums[i] += int32(int16(s))*int32(int16(*n)) + int32(int16(s>>16))*int32(int16(*n>>16))
		}
	}
	genericPeakSum.Store(sums[0] > 0)
}

// Peak measures, in about the time d, the peak throughput of the implementation
// in use. gflops is how many billion floating-point operations per second the
// given number of threads do together with all operands in registers. gigahertz
// is the clock while all are busy, or 0 if the implementation has no loop to
// measure it. Each is the best of a few measurements, because the result is an
// upper bound.
func Peak(threads int, d time.Duration) (gflops, gigahertz float64) {
	p := NewPool(threads)
	defer p.Close()
	loops := peaks.Active()
	gflops = p.rate(d/2, loops.fma) * float64(loops.flops) / 1e9
	if loops.clock != nil {
		gigahertz = p.rate(d/2, loops.clock) * float64(loops.cycles) / float64(threads) / 1e9
	}
	return gflops, gigahertz
}

// IntegerPeak is Peak for the products of 16-bit integers, in billions of operations per second.
func IntegerPeak(threads int, d time.Duration) float64 {
	p := NewPool(threads)
	defer p.Close()
	loops := peaks.Active()
	loop := loops.integers
	if loops.vnni != nil && cpu.X86.HasAVX512VNNI {
		loop = loops.vnni
	}
	return p.rate(d, loop) * float64(2*loops.flops) / 1e9
}

// rate returns how many repetitions of f all threads do per second.
func (p *Pool) rate(d time.Duration, f func(n *uintptr)) float64 {
	const measurements, calls = 5, 16 // a call is some microseconds long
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

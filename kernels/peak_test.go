package kernels

import (
	"testing"
	"time"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

func TestPeak(t *testing.T) {
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, threads := range []int{1, 2} {
			gflops, gigahertz := Peak(threads, 10*time.Millisecond)
			if gflops <= 0 || gigahertz < 0 || (isa.Active != isa.Generic) != (gigahertz > 0) {
				t.Errorf("%d threads: %g GFLOP/s at %g GHz", threads, gflops, gigahertz)
			}
			if gops := IntegerPeak(threads, 5*time.Millisecond); !(gops > 0) {
				t.Errorf("%d threads: %g integer GOP/s", threads, gops)
			}
			t.Logf("%d threads: %.1f GFLOP/s at %.2f GHz", threads, gflops, gigahertz)
		}
	})
}

package threads

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
)

// eachMachine runs a test with one core, with several, and with simulated ones.
func eachMachine(t *testing.T, test func(t *testing.T)) {
	for _, cores := range []int{1, 7} {
		t.Run(fmt.Sprint(cores), func(t *testing.T) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
			test(t)
		})
	}
	if CanSimulate {
		t.Run("simulated", func(t *testing.T) { Simulate(7, func([]Span) {}, func() { test(t) }) })
	}
}

func TestLoopsCoverEachIndexOnce(t *testing.T) {
	eachMachine(t, func(t *testing.T) {
		for _, n := range []int{0, 1, 5, 1001} {
			calls := make([]int, n)
			mark := func(low, high int) {
				for i := low; i < high; i++ {
					calls[i]++
				}
			}
			Split(n, 16, mark)
			err := errors.Join(
				For(t.Context(), n, 3, func(i int) error { mark(i, i+1); return nil }),
				ForRanges(t.Context(), n, 10, n, func(low, high int) error { mark(low, high); return nil }))
			if err != nil || !slices.Equal(calls, slices.Repeat([]int{3}, n)) {
				t.Errorf("%d indices: calls %v, error %v", n, calls, err)
			}
		}
	})
}

func TestForReturnsTheFirstError(t *testing.T) {
	eachMachine(t, func(t *testing.T) {
		var calls atomic.Int64
		err := For(t.Context(), 1000, 1000, func(i int) error {
			if calls.Add(1); i < 20 {
				return nil
			}
			runtime.Gosched()
			return fmt.Errorf("call %d", i)
		})
		if fmt.Sprint(err) != "call 20" || calls.Load() == 1000 {
			t.Errorf("error %v after %d calls", err, calls.Load())
		}
		ctx, cancel := context.WithCancel(t.Context())
		if err := For(ctx, 9, 9, func(int) error { cancel(); return nil }); !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled: error %v", err)
		}
	})
}

func TestForPassesPanicsOn(t *testing.T) {
	eachMachine(t, func(t *testing.T) {
		defer func() {
			if recover() == nil {
				t.Error("no panic")
			}
		}()
		Split(9, 1, func(int, int) { panic("broken") })
	})
}

type loopingJob struct{}

func (loopingJob) Do(*Thread, int) { Split(4, 1, func(int, int) {}) }

func TestSimulateTimesEachTaskOnce(t *testing.T) {
	if !CanSimulate {
		t.Skip("needs Linux")
	}
	var got []string
	see := func(spans []Span) {
		for _, s := range spans {
			got = append(got, fmt.Sprint(s.Job, " ", s.Threads, " ", len(s.Tasks)))
		}
	}
	spent := Simulate(16, see, func() {
		p := NewPool(Cores())
		defer p.Close()
		p.Begin("a part", "")
		p.Run(5, loopingJob{})
		_ = For(t.Context(), 9, 3, func(int) error { return nil })
	})
	want := []string{"threads.loopingJob 16 5", "threads.TestSimulateTimesEachTaskOnce 3 9"}
	if !slices.Equal(got, want) || spent <= 0 || Cores() != runtime.GOMAXPROCS(0) {
		t.Errorf("spans %q in %v, and then %d cores; want %q", got, spent, Cores(), want)
	}
}

// Package parallel runs the iterations of a loop on several cores.
package parallel

import (
	"cmp"
	"context"
	"runtime"

	"golang.org/x/sync/errgroup"
)

// For calls do for 0…n−1 on all cores, but at most on cores of them. It stops
// when ctx ends. Like a sequential loop, it returns the error of the lowest
// index that fails: calls start in order, and each one that starts is finished.
func For(ctx context.Context, n, cores int, do func(i int) error) error {
	errs := make([]error, n)
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(min(cores, runtime.GOMAXPROCS(0)))
	for i := 0; i < n && running.Err() == nil; i++ {
		calls.Go(func() error {
			errs[i] = do(i)
			return errs[i]
		})
	}
	_ = calls.Wait() // its error is the earliest in time, which varies
	return cmp.Or(cmp.Or(errs...), ctx.Err())
}

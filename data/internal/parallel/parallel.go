// Package parallel runs the steps of a loop on several cores.
package parallel

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
)

// For calls do for 0…n−1 on all cores, but at most on cores of them. Like a
// sequential loop, it returns the error of the lowest index that fails. It stops
// when ctx ends.
func For(ctx context.Context, n, cores int, do func(i int) error) error {
	errs := make([]error, n)
	var next atomic.Int64
	var stop atomic.Bool
	var all sync.WaitGroup
	for range min(n, cores, runtime.GOMAXPROCS(0)) {
		all.Go(func() {
			// Goroutines take indices in order and finish each one that they
			// take. So the lowest index that fails is always tried.
			for !stop.Load() {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if errs[i] = ctx.Err(); errs[i] == nil {
					errs[i] = do(i)
				}
				if errs[i] != nil {
					stop.Store(true)
				}
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

package cli

import (
	"cmp"
	"runtime"

	"convoy/internal/system/failure"
	"convoy/kernels"
)

// WithPool calls do with a pool of that many threads; 0 means one for each core.
func WithPool(threads int, do func(*kernels.Pool) error) error {
	if threads < 0 {
		return failure.Usagef("--threads %d: want 0 (the default) or more", threads)
	}
	pool := kernels.NewPool(cmp.Or(threads, runtime.GOMAXPROCS(0)))
	defer pool.Close()
	return do(pool)
}

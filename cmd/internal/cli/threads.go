package cli

import (
	"cmp"

	"convoy/internal/numeric/threads"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// WithPool calls do with a pool of n threads, or one for each core if that is fewer or n is 0.
func WithPool(n int, do func(*kernels.Pool) error) error {
	if n < 0 {
		return failure.Usagef("--threads %d: want 0 (the default) or more", n)
	}
	pool := kernels.NewPool(threads.Usable(cmp.Or(n, threads.Cores())))
	defer pool.Close()
	return do(pool)
}

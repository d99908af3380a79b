//go:build !linux

package host

import "time"

// OwnTime returns the wall time of a function, because these systems count a thread's CPU time too
// coarsely or not at all.
func OwnTime(do func()) time.Duration {
	began := time.Now()
	do()
	return time.Since(began)
}

var started = time.Now()

// ProcessTime returns the wall time since this process began, for the same reason.
func ProcessTime() time.Duration { return time.Since(started) }

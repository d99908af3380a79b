//go:build !linux

package scaling

import "time"

// ownTime is wallTime, because these systems count a thread's CPU time too coarsely or not at all.
func ownTime(do func()) time.Duration { return wallTime(do) }

//go:build !linux

package threads

import "time"

// CanSimulate says whether this system has what Simulate needs.
const CanSimulate = false

func systemThread() int { return 0 }

func stalled(int) bool { return false }

var started = time.Now()

// clock returns the time since the program began.
func clock() time.Duration { return time.Since(started) }

func otherThreads() time.Duration { return 0 }

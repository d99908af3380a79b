//go:build !linux

package threads

import "time"

var started = time.Now()

// clock returns the time since the program began.
func clock() time.Duration { return time.Since(started) }

//go:build !linux && !darwin && !windows

package host

import "math"

func systemMemory() int64 { return math.MaxInt64 }

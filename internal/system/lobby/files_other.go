//go:build !unix

package lobby

import "math"

// openFiles returns how many files the process may open.
func openFiles() uint64 { return math.MaxUint64 }

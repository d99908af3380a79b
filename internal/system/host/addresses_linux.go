package host

import "golang.org/x/sys/unix"

// LimitsAddresses reports whether `ulimit -d` or `ulimit -v` limits the process's address space.
func LimitsAddresses() bool {
	_, limitsData := resourceLimit(unix.RLIMIT_DATA)
	_, limitsAll := resourceLimit(unix.RLIMIT_AS)
	return limitsData || limitsAll
}

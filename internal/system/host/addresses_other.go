//go:build !linux

package host

// LimitsAddresses reports whether `ulimit -d` or `ulimit -v` limits the process's address space. Only
// Linux's limits are known.
func LimitsAddresses() bool { return false }

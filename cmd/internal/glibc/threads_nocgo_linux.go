//go:build !cgo && !static && (amd64 || arm64)

package glibc

import (
	"math"
	"syscall"
	"unsafe"

	"github.com/ebitengine/purego"
)

// These values are those of threads_linux.go and of glibc's headers.
const (
	stackBytes = 256 << 10
	// mallocArenaMax is M_ARENA_MAX, -8, as a C int.
	mallocArenaMax = 1<<32 - 8
)

// threadAttributes is at least as large as a pthread_attr_t.
var threadAttributes [16]uint64

// init must run before the first garbage collection, which starts many threads. So this file imports none of
// Convoy's packages, whose initialisation would come first. If a call fails, the default stays.
func init() {
	if !isLimited(syscall.RLIMIT_DATA) && !isLimited(syscall.RLIMIT_AS) {
		return
	}
	attributes := uintptr(unsafe.Pointer(&threadAttributes))
	call("mallopt", mallocArenaMax, 1)
	if call("pthread_attr_init", attributes) && call("pthread_attr_setstacksize", attributes, stackBytes) {
		call("pthread_setattr_default_np", attributes)
	}
}

func isLimited(resource int) bool {
	var limit syscall.Rlimit
	return syscall.Getrlimit(resource, &limit) == nil && limit.Cur != math.MaxUint64
}

// call calls a function of the C library, and reports whether that exists and has returned the int 0.
func call(name string, args ...uintptr) bool {
	function, err := purego.Dlsym(purego.RTLD_DEFAULT, name)
	if err != nil {
		return false
	}
	result, _, _ := purego.SyscallN(function, args...)
	return int32(result) == 0
}

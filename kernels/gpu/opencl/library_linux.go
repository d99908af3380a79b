//go:build !static && (amd64 || arm64)

package opencl

import (
	"syscall"
	"unsafe"

	"github.com/ebitengine/purego"
)

const (
	loaderLibrary = "libOpenCL.so.1"
	nvidiaLibrary = "libnvidia-opencl.so.1"
)

func openLibrary(name string) (uintptr, error) { return purego.Dlopen(name, purego.RTLD_NOW) }

func findSymbol(library uintptr, name string) (uintptr, error) { return purego.Dlsym(library, name) }

// callC calls the C function at an address. Go keeps the objects alive whose addresses are among args.
//
//go:uintptrescapes
func callC(function uintptr, args ...uintptr) uintptr {
	result, _, _ := purego.SyscallN(function, args...)
	return result
}

// reserveAddresses returns a range of addresses without memory behind it.
func reserveAddresses(bytes int) ([]byte, error) {
	return syscall.Mmap(-1, 0, bytes, syscall.PROT_NONE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
}

func releaseAddresses(addresses []byte) { _ = syscall.Munmap(addresses) }

// saveSignalHandlers returns a function that restores the present handlers of the standard signals. Drivers
// that contain LLVM install their own, which would take signals away from Go's runtime and from os/signal.
func saveSignalHandlers() (restore func()) {
	const maskBytes = 8
	actions := new([32][4]uintptr) // the kernel's struct sigaction, by signal
	// The calls fail only for signal 0, SIGKILL and SIGSTOP, which have no handlers.
	for signal := range actions {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(signal), 0, uintptr(unsafe.Pointer(&actions[signal])), maskBytes, 0, 0)
	}
	return func() {
		for signal := range actions {
			_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(signal), uintptr(unsafe.Pointer(&actions[signal])), 0, maskBytes, 0, 0)
		}
	}
}

//go:build !static && (amd64 || arm64)

package opencl

import (
	"syscall"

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

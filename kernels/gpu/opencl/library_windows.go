//go:build amd64 || arm64

package opencl

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	loaderLibrary = "OpenCL.dll"
	nvidiaLibrary = "nvopencl64.dll"
)

func openLibrary(name string) (uintptr, error) {
	library, err := windows.LoadLibraryEx(name, 0, windows.LOAD_LIBRARY_SEARCH_SYSTEM32)
	return uintptr(library), err
}

func findSymbol(library uintptr, name string) (uintptr, error) {
	return windows.GetProcAddress(windows.Handle(library), name)
}

// callC calls the C function at an address. Go keeps the objects alive whose addresses are among args.
//
//go:uintptrescapes
func callC(function uintptr, args ...uintptr) uintptr {
	result, _, _ := syscall.SyscallN(function, args...)
	return result
}

// reserveAddresses returns a range of addresses without memory behind it.
func reserveAddresses(bytes int) ([]byte, error) {
	address, err := windows.VirtualAlloc(0, uintptr(bytes), windows.MEM_RESERVE, windows.PAGE_NOACCESS)
	if err != nil {
		return nil, err
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), bytes), nil
}

func releaseAddresses(addresses []byte) {
	_ = windows.VirtualFree(uintptr(unsafe.Pointer(unsafe.SliceData(addresses))), 0, windows.MEM_RELEASE)
}

// saveSignalHandlers does nothing, because Windows calls all handlers of an event.
func saveSignalHandlers() (restore func()) { return func() {} }

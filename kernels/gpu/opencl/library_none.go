//go:build !(amd64 || arm64) || !(windows || (linux && !static))

package opencl

import (
	"fmt"
	"runtime"
)

// This program loads no library, so it finds no device and never reaches the other functions of this file.

const loaderLibrary, nvidiaLibrary = "", ""

func openLibrary(string) (uintptr, error) {
	if runtime.GOOS == "linux" && (runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64") {
		return 0, fmt.Errorf("%w, because it is statically linked: build it without the tag static", errNotBuiltIn)
	}
	return 0, fmt.Errorf("%w on %s/%s: GPUs need Linux or Windows on amd64 or arm64", errNotBuiltIn, runtime.GOOS, runtime.GOARCH)
}

func findSymbol(uintptr, string) (uintptr, error) { return 0, errNotBuiltIn }
func callC(uintptr, ...uintptr) uintptr           { panic(errNotBuiltIn) }
func reserveAddresses(int) ([]byte, error)        { return nil, errNotBuiltIn }
func releaseAddresses([]byte)                     {}
func saveSignalHandlers() (restore func())        { return func() {} }

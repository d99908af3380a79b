// Package gputest opens the device on which tests run the GPU back end. The variable TEST_DEVICE names it,
// as the flag --device does. Without that variable, such tests are skipped.
package gputest

import (
	"os"
	"strings"
	"sync"
	"testing"

	"convoy/kernels/gpu"
	"convoy/kernels/gpu/opencl"
)

// Name returns the value of TEST_DEVICE, and skips the test if there is none.
func Name(t testing.TB) string {
	t.Helper()
	name := os.Getenv("TEST_DEVICE")
	if name == "" {
		t.Skip("`make gpu` runs this test, or set TEST_DEVICE to a device that `coordinator doctor` lists")
	}
	return name
}

var (
	open = sync.OnceValues(func() (*opencl.Driver, error) {
		// Oclgrind, the simulator that finds races, computes exactly but does not say so.
		if list, _ := opencl.Devices(); len(list) == 1 && strings.HasPrefix(list[0].Name, "Oclgrind") {
			return list[0].Open("")
		}
		return opencl.Open(os.Getenv("TEST_DEVICE"), "")
	})
	// inUse is locked while a test has the driver.
	inUse sync.Mutex
)

// Open returns the driver of the device, for this test only. All tests share its compiled kernels.
func Open(t testing.TB) gpu.Driver {
	t.Helper()
	Name(t)
	d, err := open()
	if err != nil {
		t.Fatal(err)
	}
	inUse.Lock()
	t.Cleanup(inUse.Unlock)
	return d
}

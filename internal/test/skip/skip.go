// Package skip lets a test say where it is left out, and why. Under the race detector and
// under emulation, tests run so much slower that each has to be worth its price.
package skip

import (
	"os"
	"testing"
)

// Where is a slow way to run tests, or several.
type Where uint8

const (
	// Race is the race detector, as in `make race`. It slows arithmetic down by a factor
	// of 20, and finds nothing where one goroutine does all the work.
	Race Where = 1 << iota
	// Emulation is `make arm64` or `make avx512` on another processor. Only bits are of interest there.
	Emulation
	// Bochs is the Emulation of `make avx512`, the slowest. Only AVX-512 code is of interest there.
	Bochs
)

// emulated is set by `make arm64`, and to "bochs" by `make avx512`.
const emulated = "TEST_EMULATED"

// On reports whether the test runs in one of these ways.
func (w Where) On() bool {
	emulator := os.Getenv(emulated)
	return w&Race != 0 && race || w&Emulation != 0 && emulator != "" || w&Bochs != 0 && emulator == "bochs"
}

// Under skips the test where it runs in one of these ways.
func Under(t testing.TB, w Where, why string) {
	t.Helper()
	if w.On() {
		t.Skip(why)
	}
}

// Large skips the test of a large model, unless `make networks` runs it.
func Large(t testing.TB) {
	t.Helper()
	if os.Getenv("TEST_LARGE") == "" {
		t.Skip("a smaller model has the same layers; `make networks` tests this one")
	}
}

// Full reports whether `make test-long` runs the tests. They then use their full sizes.
func Full() bool { return os.Getenv("TEST_LONG") != "" }

// Long skips a test that takes long, unless `make test-long` runs it.
func Long(t testing.TB) {
	t.Helper()
	if !Full() {
		t.Skip("`make test-long` runs this test")
	}
}

// LongStory is Long for a test of whole clusters, which `make race` runs too.
func LongStory(t testing.TB) {
	t.Helper()
	if !Race.On() {
		Long(t)
	}
}

// Offline skips a test that downloads weights from Hugging Face, unless TEST_HUB allows that.
func Offline(t testing.TB) {
	t.Helper()
	if os.Getenv("TEST_HUB") == "" {
		t.Skip("set TEST_HUB=1 to download weights from Hugging Face")
	}
}

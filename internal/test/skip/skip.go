// Package skip lets a test say where it is left out, and why. Under the race detector and
// under emulation, tests run so much slower that each has to be worth its price.
package skip

import (
	"os"
	"slices"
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
	// PureGo is `make purego`, which builds the kernels without assembly.
	PureGo
)

// emulated is set by `make arm64`, and to "bochs" by `make avx512`.
const emulated = "TEST_EMULATED"

// On reports whether the test runs in one of these ways.
func (w Where) On() bool {
	emulator := os.Getenv(emulated)
	for way, on := range map[Where]bool{Race: race, Emulation: emulator != "", Bochs: emulator == "bochs", PureGo: pureGo} {
		if on && w&way != 0 {
			return true
		}
	}
	return false
}

// Under skips the test where it runs in one of these ways.
func Under(t testing.TB, w Where, why string) {
	t.Helper()
	if w.On() {
		t.Skip(why)
	}
}

// Large leaves a test to `make test-large`, a part of the release check. It is for a slow test
// whose feature has a smaller test too.
func Large(t testing.TB) {
	t.Helper()
	if os.Getenv("TEST_LARGE") == "" {
		t.Skip("`make test-large` runs this test")
	}
}

// Full reports whether `make test-long` runs the tests. They then use their full sizes, and the
// seeds that follow those of `go test ./...`.
func Full() bool { return os.Getenv("TEST_LONG") != "" }

// Long leaves a test to `make test-long`, and to the other ways that are named.
func Long(t testing.TB, also ...Where) {
	t.Helper()
	if !Full() && !slices.ContainsFunc(also, Where.On) {
		t.Skip("`make test-long` runs this test")
	}
}

// Case divides the subtests of a table between the tiers. `go test ./...` runs the quick ones, and
// `make test-long` does not repeat them. The others are Long.
func Case(t testing.TB, quick bool, also ...Where) {
	t.Helper()
	if !quick {
		Long(t, also...)
	} else if Full() {
		t.Skip("`go test ./...` runs this case")
	}
}

// MayDownload reports whether TEST_HUB allows tests to download weights from Hugging Face.
func MayDownload() bool { return os.Getenv("TEST_HUB") != "" }

// Offline skips a test that downloads weights from Hugging Face, unless it may.
func Offline(t testing.TB) {
	t.Helper()
	if !MayDownload() {
		t.Skip("set TEST_HUB=1 to download weights from Hugging Face")
	}
}

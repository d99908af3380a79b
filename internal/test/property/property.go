// Package property runs property-based tests with a fixed seed, so that every run checks the same
// cases. It writes no failure files: the seed in the message reproduces a failure.
//
// To check other cases, set RAPID_SEED or -rapid.seed. The seed 0 picks a random one.
package property

import (
	"flag"
	"os"
	"testing"

	"pgregory.net/rapid"
)

// The command line is parsed after init, so its flags override these defaults.
func init() {
	setDefault("rapid.seed", "RAPID_SEED", "1")
	setDefault("rapid.nofailfile", "RAPID_NOFAILFILE", "true")
}

func setDefault(name, variable, value string) {
	if _, set := os.LookupEnv(variable); set {
		return
	}
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
}

// Check is rapid.Check with this package's defaults.
func Check(t *testing.T, holds func(*rapid.T)) {
	t.Helper()
	rapid.Check(t, holds)
}

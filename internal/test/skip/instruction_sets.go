package skip

import "testing"

// remedies say how to test an instruction set on a machine that lacks it.
var remedies = map[string]string{
	"avx512":     "`make avx512` emulates it",
	"avx512vnni": "`make avx512` emulates it",
	"avx512vbmi": "`make avx512` emulates it",
	"avx2":       "run the tests on an amd64 processor that has it",
	"neon":       "`make arm64` emulates it",
}

// Untested returns the message for an instruction set that the tests cannot use.
func Untested(set string) string {
	return "LEFT OUT: " + set + ", which this machine or build lacks; " + remedies[set]
}

// InstructionSet runs f as a subtest with the name of an instruction set. If the code under test
// cannot use that set, it skips the subtest and gives the remedy. tools/avx512.sh looks for these
// subtests in each package that has AVX-512 code.
func InstructionSet(t *testing.T, set string, usable bool, f func(t *testing.T)) {
	t.Helper()
	t.Run(set, func(t *testing.T) {
		if !usable {
			t.Skip(Untested(set))
		}
		f(t)
	})
}

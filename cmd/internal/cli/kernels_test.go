package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"convoy/kernels"
)

func TestMistypedKernels(t *testing.T) {
	for name, want := range map[string]int{"": 0, "generic": 0, "avx-2": 2, "\x1b[31m": 2} {
		t.Setenv(kernels.Variable, name)
		var stderr bytes.Buffer
		root := Group("coordinator", "", "", Version("coordinator"))
		code := Exit("coordinator", &stderr, Execute(t.Context(), root, []string{"version"}, io.Discard, &stderr))
		if code != want || want != 0 && !strings.Contains(stderr.String(), "generic: name one of them") {
			t.Errorf("%q: exit code %d and %q, want %d", name, code, stderr.String(), want)
		}
	}
}

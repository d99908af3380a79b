package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/binaries"
	"convoy/internal/test/skip"
)

// TestReferenceIsCurrent compares the generated pages of docs/reference with the programs' help.
func TestReferenceIsCurrent(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	// Naming the generator's files keeps the tools module and its dependencies out of this test.
	// It also makes them inputs of Go's test cache.
	sources, err := filepath.Glob("../../../../tools/man/*.go")
	must(t, err)
	sources = slices.DeleteFunc(sources, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	bin, fresh := binaries.Build(t), t.TempDir()
	args := slices.Concat([]string{"run"}, sources, []string{"markdown", fresh, filepath.Join(bin, "coordinator"), filepath.Join(bin, "worker")})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("tools/man: %v\n%s", err, out)
	}
	for _, name := range []string{"commands.md", "job-keys.md"} {
		want, err := os.ReadFile(filepath.Join(fresh, name))
		must(t, err)
		got, err := os.ReadFile(filepath.Join("../../../../docs/reference", name))
		if err != nil || strings.ReplaceAll(string(got), "\r\n", "\n") != string(want) {
			t.Errorf("docs/reference/%s is stale or missing: run `make reference` and commit the result", name)
		}
	}
}

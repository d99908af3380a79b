package datafiles

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Python returns a command for the Python that TEST_PYTHON names. Without one, it skips the test.
func Python(t *testing.T, dir string, args ...string) *exec.Cmd {
	t.Helper()
	if os.Getenv("TEST_PYTHON") == "" {
		t.Skip("`make interop` runs this test")
	}
	c := exec.CommandContext(t.Context(), os.Getenv("TEST_PYTHON"), args...)
	c.Dir = dir
	return c
}

// WrittenBy runs a Python script in a new folder, and returns that folder.
func WrittenBy(t *testing.T, script string) string {
	t.Helper()
	script, err := filepath.Abs(script)
	if err != nil {
		t.Fatal(err)
	}
	c := Python(t, t.TempDir(), script)
	if said, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	return c.Dir
}

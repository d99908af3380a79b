// Package binaries builds the two programs for tests that start them.
package binaries

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"convoy/internal/test/skip"
)

// dir is "" until the programs are built.
var dir string

// Build returns the folder with coordinator and worker, built once in a test's
// process. Clean removes it.
func Build(t testing.TB) string {
	t.Helper()
	if err := build(); err != nil {
		t.Fatal(err)
	}
	return dir
}

var build = sync.OnceValue(func() (err error) {
	if dir, err = os.MkdirTemp("", "convoy-binaries-"); err != nil {
		return err
	}
	c := exec.Command("go", "build", "-ldflags=-s -w", "-o", dir+string(filepath.Separator), "convoy/cmd/coordinator", "convoy/cmd/worker")
	// The test's own settings find everything compiled. The race detector's differ from make's.
	if skip.Race.On() {
		c.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	c.Stderr = os.Stderr
	return c.Run()
})

// Clean removes what Build made, for TestMain.
func Clean() error { return os.RemoveAll(dir) }

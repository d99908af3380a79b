// Package testenv has the small helpers that many tests share. It builds the two programs, reserves
// ports, counts allocations, bounds waits, and knows which file names a system merges.
package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// The programs inherit the test's environment, and must neither use nor fill the user's caches.
func init() {
	if err := os.Setenv("CONVOY_USER_CACHE", "off"); err != nil {
		panic(err)
	}
}

// dir is "" until the programs are built.
var dir string

// BuildPrograms returns the folder with coordinator and worker. That is TEST_BIN if make has built
// them. Otherwise BuildPrograms builds them once in a test's process, and RemovePrograms removes them.
func BuildPrograms(t testing.TB) string {
	t.Helper()
	if built := os.Getenv("TEST_BIN"); built != "" {
		return built
	}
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
	c.Stderr = os.Stderr
	return c.Run()
})

// RemovePrograms removes what BuildPrograms made, for TestMain.
func RemovePrograms() error { return os.RemoveAll(dir) }

//go:build long

package limited

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// A ulimit is a bound that the shell sets.
type ulimit struct {
	flag  string
	field *regexp.Regexp // finds the KiB that count in /proc/PID/status
	bytes int64
}

func (u ulimit) allowed() int64 { return u.bytes }
func (u ulimit) used(pid int) int64 {
	return number(fmt.Sprintf("/proc/%d/status", pid), u.field) << 10
}
func (u ulimit) exceeded() error { return nil }

// start runs a program as on a batch system's node with 256 cores and large stacks.
func (u ulimit) start(t *testing.T, name string, args []string) *process {
	t.Helper()
	return start(t, name, u, fmt.Sprintf("export GOMAXPROCS=256 && ulimit -s 1048576 && ulimit %s %d", u.flag, u.bytes>>10+1), args)
}

// These starters set about the least limit that leaves the memory, according to docs/reference/memory.md.
var ulimits = map[string]starter{
	"-d": func(t *testing.T, name string, limit int64, args ...string) *process {
		return ulimit{"-d", regexp.MustCompile(`VmData:\s*(\d+)`), limit * 5 / 2}.start(t, name, args)
	},
	"-v": func(t *testing.T, name string, limit int64, args ...string) *process {
		return ulimit{"-v", regexp.MustCompile(`VmSize:\s*(\d+)`), 2*limit + 1400<<20}.start(t, name, args)
	},
}

// TestTheNeedSufficesUnderUlimit trains on a set that does not fit. Its programs come from a
// plain `go build`, which links the C library, and so needs more than static ones.
func TestTheNeedSufficesUnderUlimit(t *testing.T) {
	skip.Large(t)
	skip.Under(t, skip.Race|skip.Emulation, "it only starts the programs")
	if out, err := exec.Command("/bin/sh", "-c", "ulimit -s 1048576").CombinedOutput(); err != nil {
		t.Skipf("the stack's hard limit is too low: %s", out)
	}
	t.Setenv("TEST_BIN", "")
	r := &run{shape: shapes[0], t: t, dir: t.TempDir(), bin: testenv.BuildPrograms(t)}
	r.prepare()
	for flag, start := range ulimits {
		r.start = start
		t.Run("train"+flag, r.trainLimited)
		t.Run("cluster"+flag, r.clusterLimited)
	}
}

// TestThreadsFitUnderUlimit runs the programs of `make build`, which start their threads through the C library
// without cgo. With its usual stacks and arenas, the threads of 64 cores would exceed these limits.
func TestThreadsFitUnderUlimit(t *testing.T) {
	skip.Under(t, skip.Race|skip.Emulation, "it only starts the programs")
	coordinator := filepath.Join(testenv.BuildPrograms(t), "coordinator")
	for _, limit := range []string{"-d 400000", "-v 2000000"} {
		run := func(args ...string) (string, error) {
			script := "export GOMAXPROCS=64 GOGC= && ulimit -s 8192 && ulimit " + limit + ` && exec "$@"`
			out, err := exec.Command("/bin/sh", append([]string{"-c", script, "sh", coordinator}, args...)...).CombinedOutput()
			return string(out), err
		}
		if out, err := run("train", "--threads", "2", "--epochs", "1", "--out", filepath.Join(t.TempDir(), "run")); err != nil {
			t.Errorf("ulimit %s: %v\n%.2000s", limit, err, out)
		}
		if out, err := run("bench", "step", "--device", "gpu:0"); err == nil || !strings.Contains(out, "needs an unlimited address space") {
			t.Errorf("ulimit %s: a GPU is not refused: %v\n%.2000s", limit, err, out)
		}
	}
}

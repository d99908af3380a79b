//go:build long

package limited

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

// A hierarchy says where groups can be made, and how their files are named.
type hierarchy struct {
	own                 *regexp.Regexp // finds this process's group in /proc/self/cgroup
	mount, beside       string
	limit, swap, events string
}

// In version 2, a group with processes cannot limit its children, unless it is the root. So the
// new group may have to stand beside this process's.
var hierarchies = []hierarchy{
	{regexp.MustCompile(`(?m)^\d+:memory:(.*)$`), "/sys/fs/cgroup/memory", ".", "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"},
	{regexp.MustCompile(`(?m)^0::(.*)$`), "/sys/fs/cgroup", ".", "memory.max", "memory.swap.max", "memory.events"},
	{regexp.MustCompile(`(?m)^0::(/.+)$`), "/sys/fs/cgroup", "..", "memory.max", "memory.swap.max", "memory.events"},
}

// A group is a control group that the test has made.
type group struct {
	hierarchy
	dir   string
	bytes int64
}

// newGroup makes a group without swap, or skips the test. The test's end removes it.
func newGroup(t *testing.T, limit int64) group {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Skipf("no control groups: %v", err)
	}
	for _, h := range hierarchies {
		found := h.own.FindSubmatch(own)
		if found == nil {
			continue
		}
		parent := filepath.Join(h.mount, string(found[1]), h.beside)
		if _, err = os.Stat(filepath.Join(parent, "cgroup.procs")); err != nil {
			continue
		}
		g := group{hierarchy: h, bytes: (limit + 1<<20 - 1) >> 20 << 20}
		if g.dir, err = os.MkdirTemp(parent, "convoy-test-"); err != nil {
			continue
		}
		t.Cleanup(func() { g.remove(t) })
		if err = g.write(g.limit, g.bytes); err == nil {
			_ = g.write(g.swap, 0) // a kernel without swap lacks the file
			return g
		}
	}
	t.Skipf("no control group with a memory limit can be made here; root can on most machines: %v", err)
	return group{}
}

func (g group) write(file string, n int64) error {
	return os.WriteFile(filepath.Join(g.dir, file), strconv.AppendInt(nil, n, 10), 0)
}

// remove retries, because the kernel needs a moment after the last process has ended.
func (g group) remove(t *testing.T) {
	deadline := time.Now().Add(testenv.PatienceLimit)
	for err := syscall.Rmdir(g.dir); err != nil; err = syscall.Rmdir(g.dir) {
		if time.Now().After(deadline) {
			t.Errorf("remove %s: %v", g.dir, err)
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// inGroup is a starter that limits a program with a control group.
func inGroup(t *testing.T, name string, limit int64, args ...string) *process {
	t.Helper()
	g := newGroup(t, limit)
	return start(t, name, g, fmt.Sprintf("echo $$ >'%s'", filepath.Join(g.dir, "cgroup.procs")), args)
}

var (
	anonymous = regexp.MustCompile(`(?m)^(?:rss|anon) (\d+)$`)
	killed    = regexp.MustCompile(`(?m)^oom_kill [1-9]`)
)

func (g group) allowed() int64 { return g.bytes }

// used returns the memory that the system cannot take back. The kernel's own peak includes cached
// files.
func (g group) used(int) int64 { return number(filepath.Join(g.dir, "memory.stat"), anonymous) }

func (g group) exceeded() error {
	events, err := os.ReadFile(filepath.Join(g.dir, g.events))
	if killed.Match(events) {
		return fmt.Errorf("killed for lack of memory:\n%s", events)
	}
	return err
}

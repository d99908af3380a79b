package limited

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"convoy/internal/system/host"
	"convoy/internal/test/patience"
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
	deadline := time.Now().Add(patience.Limit)
	for err := syscall.Rmdir(g.dir); err != nil; err = syscall.Rmdir(g.dir) {
		if time.Now().After(deadline) {
			t.Errorf("remove %s: %v", g.dir, err)
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// A process runs alone in a group.
type process struct {
	group
	name   string
	cmd    *exec.Cmd
	output bytes.Buffer
	ended  chan struct{}
	err    error // valid once it has ended
	peak   int64 // likewise
}

// start runs a program with so many bytes of memory. The test's end kills it.
func start(t *testing.T, name string, limit int64, args ...string) *process {
	t.Helper()
	p := &process{group: newGroup(t, limit), name: name, ended: make(chan struct{})}
	enter := []string{"-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(p.dir, "cgroup.procs")}
	p.cmd = exec.Command("/bin/sh", append(enter, args...)...)
	p.cmd.Env = append(os.Environ(), "GOMEMLIMIT=", "GOGC=")
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	must(t, p.cmd.Start())
	go p.watch()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	})
	return p
}

var (
	anonymous = regexp.MustCompile(`(?m)^(?:rss|anon) (\d+)$`)
	killed    = regexp.MustCompile(`(?m)^oom_kill [1-9]`)
)

// watch samples the memory that the system cannot take back, until the process ends. The
// kernel's own peak includes cached files.
func (p *process) watch() {
	defer close(p.ended)
	exited := make(chan error)
	go func() { exited <- p.cmd.Wait() }()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case p.err = <-exited:
			return
		case <-tick:
		}
		stat, _ := os.ReadFile(filepath.Join(p.dir, "memory.stat")) // the peak is only logged
		if found := anonymous.FindSubmatch(stat); found != nil {
			bytes, _ := strconv.ParseInt(string(found[1]), 10, 64)
			p.peak = max(p.peak, bytes)
		}
	}
}

// check waits for the process's end, and requires that it ended well.
func (p *process) check(t *testing.T) {
	t.Helper()
	<-p.ended
	events, err := os.ReadFile(filepath.Join(p.dir, p.events))
	must(t, err)
	line := fmt.Sprintf("%s: at most %s of %s", p.name, host.Bytes(p.peak), host.Bytes(p.bytes))
	if p.err != nil || killed.Match(events) {
		t.Errorf("%s: %v\n%s\n%s", line, p.err, events, &p.output)
		return
	}
	t.Log(line)
}

// stop ends a server, and checks it.
func (p *process) stop(t *testing.T) {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Errorf("%s has ended early", p.name)
	}
	p.check(t)
}

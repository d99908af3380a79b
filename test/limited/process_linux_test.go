//go:build long

package limited

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"convoy/internal/system/host"
)

// A starter runs a program with so many bytes of memory.
type starter func(t *testing.T, name string, limit int64, args ...string) *process

// A bound limits the memory of one process.
type bound interface {
	allowed() int64     // bytes
	used(pid int) int64 // bytes; 0 if unknown
	exceeded() error    // if the exit code does not show that
}

type process struct {
	bound
	name   string
	cmd    *exec.Cmd
	output bytes.Buffer
	ended  chan struct{}
	err    error // valid once it has ended
	peak   int64 // likewise
}

// start runs a program in a shell that has run the command enter. The test's end kills it.
func start(t *testing.T, name string, b bound, enter string, args []string) *process {
	t.Helper()
	p := &process{bound: b, name: name, ended: make(chan struct{})}
	p.cmd = exec.Command("/bin/sh", append([]string{"-c", enter + ` && exec "$@"`, name}, args...)...)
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

// number returns the number that a pattern finds in a file, or 0.
func number(path string, pattern *regexp.Regexp) (n int64) {
	text, _ := os.ReadFile(path) // the peak is only logged
	if found := pattern.FindSubmatch(text); found != nil {
		n, _ = strconv.ParseInt(string(found[1]), 10, 64)
	}
	return n
}

// watch samples the memory until the process ends.
func (p *process) watch() {
	defer close(p.ended)
	exited := make(chan error)
	go func() { exited <- p.cmd.Wait() }()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case p.err = <-exited:
			return
		case <-tick:
			p.peak = max(p.peak, p.used(p.cmd.Process.Pid))
		}
	}
}

// check waits for the process's end, and requires that it ended well.
func (p *process) check(t *testing.T) {
	t.Helper()
	<-p.ended
	line := fmt.Sprintf("%s: at most %s of %s", p.name, host.Bytes(p.peak), host.Bytes(p.allowed()))
	if err := errors.Join(p.err, p.exceeded()); err != nil {
		t.Errorf("%s: %v\n%s", line, err, &p.output)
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

//go:build unix

package commands

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"convoy/client"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// clusterUp runs the coordinator program from a folder that has no worker program, as after
// `go run`.
func clusterUp(t *testing.T, program string, flags ...string) *running {
	r := start(t, func(ctx context.Context, r *running) error {
		c := exec.CommandContext(ctx, program, append([]string{"cluster", "up", "--threads", "1"}, flags...)...)
		c.Stdout, c.Stderr, c.Env = r, r, append(os.Environ(), "PATH=")
		c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
		return c.Run()
	})
	r.prints("the cluster is ready")
	return r
}

func processOf(t *testing.T, name string) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("convoy-cluster", name+".pid"))
	must(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	must(t, err)
	return pid
}

func TestClusterUpTrainsAndStops(t *testing.T) {
	joinsNothingYet(t)
	t.Setenv(client.AddressVariable, testenv.ReserveAddress(t))
	up := clusterUp(t, "coordinator", "--workers", "1")
	if s := decode[runs.StatusJSON](t, typed(t, "job submit job.yaml --watch --timeout 2m -o json")); s.Phase != "finished" {
		t.Errorf("the job is %s", s.Phase)
	}
	worker := processOf(t, "w1")
	up.stop()
	up.prints("the cluster has stopped")
	if err := syscall.Kill(worker, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the worker after the end: %v", err)
	}
}

func TestClusterUp(t *testing.T) {
	skip.Long(t)
	built, err := os.ReadFile(filepath.Join(testenv.BuildPrograms(t), "coordinator"))
	program := filepath.Join(t.TempDir(), "coordinator")
	must(t, errors.Join(err, os.WriteFile(program, built, 0o700)))
	joinsNothingYet(t)
	t.Setenv(client.AddressVariable, testenv.ReserveAddress(t))
	want := decode[runs.Result](t, typed(t, "train --job job.yaml --no-progress -o json")).Digest
	finished := func(line string) {
		t.Helper()
		if got := decode[runs.StatusJSON](t, typed(t, line+" --timeout 2m -o json")).Digest; got != want || want == "" {
			t.Errorf("%s: digest %s, want %s", line, got, want)
		}
	}

	up := clusterUp(t, program)
	refused(t, "coordinator cluster up --addr "+testenv.ReserveAddress(t), "convoy-cluster belongs to a running process")
	for _, name := range []string{"r1", "nats", "w1"} {
		must(t, syscall.Kill(processOf(t, name), syscall.SIGKILL))
	}
	finished("job submit job.yaml --set workers.min=2 --watch")
	var processes []int
	for _, name := range []string{"r1", "nats", "w1"} {
		up.prints(name + " runs again")
		processes = append(processes, processOf(t, name))
	}
	up.stop()
	up.prints("the cluster has stopped")
	for _, pid := range processes {
		if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("process %d after the end: %v", pid, err)
		}
	}
	if left, _ := filepath.Glob("convoy-cluster/*.pid"); len(left) > 0 {
		t.Errorf("%v stay after the end", left)
	}

	up = clusterUp(t, program)
	finished("job status a-long-name-for-one-experiment")
	typed(t, "cluster remove r3 --timeout 2m")
	up.prints("r3 was removed")
	up.stop()
	clusterUp(t, program)
	finished("job submit job.yaml --watch")
}

func TestClusterUpRefuses(t *testing.T) {
	joinsNothingYet(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { must(t, taken.Close()) }()
	for flags, want := range map[string]string{
		fmt.Sprint("--addr ", taken.Addr()): "is in use",
		"--addr 192.0.2.1":                  "one address on loopback",
		"--workers 0":                       "want 1 to 256",
		"--threads -1":                      "or more",
		"--tls key":                         "uses your account's keys",
	} {
		refused(t, "coordinator cluster up "+flags, want)
	}
	if _, err := os.Stat("convoy-cluster"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a refused command has made its folder: %v", err)
	}
}

//go:build released

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"convoy/internal/test/testenv"
)

// cluster is one coordinator with NATS inside and one worker. Its addresses stay
// when other programs open its folder.
type cluster struct {
	dir, addr, raft, nats string
	flags, workerFlags    []string // besides the addresses
	coordinator, worker   *exec.Cmd

	environment []string // added for each process
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return &cluster{dir: t.TempDir(), addr: testenv.ReserveAddress(t), raft: testenv.ReserveAddress(t), nats: testenv.ReserveAddress(t)}
}

// start starts the cluster with this checkout's programs.
func (c *cluster) start(t *testing.T) {
	t.Helper()
	c.startPrograms(t, testenv.BuildPrograms(t), "--store")
}

// startRelease starts the cluster with a release's programs. The first releases call the store --data.
func (c *cluster) startRelease(t *testing.T, old *built) {
	t.Helper()
	storeFlag := "--store"
	if old.number < 4 {
		storeFlag = "--data"
	}
	c.startPrograms(t, old.programs, storeFlag)
}

func (c *cluster) startPrograms(t *testing.T, bin, storeFlag string) {
	t.Helper()
	c.coordinator = c.process(t, bin, "coordinator", append([]string{
		"serve", storeFlag, "data", "--listen", c.addr, "--raft-listen", c.raft, "--nats-listen", c.nats,
	}, c.flags...)...)
	c.worker = c.process(t, bin, "worker", append([]string{
		"--addr", c.addr, "--nats", "nats://" + c.nats, "--id", "w1", "--threads", "1", "--cache", filepath.Join(c.dir, "cache"),
	}, c.workerFlags...)...)
	healthcheck := append([]string{"healthcheck", "--addr", c.addr}, c.workerFlags...)
	if !eventually(func() bool { return ask(t, bin, "coordinator", c.dir, healthcheck...).code == 0 }) {
		t.Fatal("the coordinator does not serve")
	}
}

func (c *cluster) process(t *testing.T, bin, name string, args ...string) *exec.Cmd {
	t.Helper()
	p := exec.Command(filepath.Join(bin, name), args...)
	log, err := os.OpenFile(filepath.Join(c.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	p.Dir, p.Stdout, p.Stderr, p.Env = c.dir, log, log, slices.Concat(os.Environ(), anonymous, c.environment)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.Process.Kill() // it has ended if the test went well
		_ = p.Wait()
		_ = log.Close()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name()) //nolint:errcheck // an empty log is shown as one
			t.Logf("%s:\n%s", name, text[max(0, len(text)-3000):])
		}
	})
	return p
}

// stop ends both processes as a service manager does.
func (c *cluster) stop(t *testing.T) {
	t.Helper()
	for _, p := range []*exec.Cmd{c.worker, c.coordinator} {
		if err := p.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := p.Wait(); err != nil {
			t.Errorf("%s: %v", p.Path, err)
		}
	}
}

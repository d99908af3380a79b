package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// process is a running or ended program.
type process struct {
	path  string
	args  []string
	log   string // path of the file
	cmd   *exec.Cmd
	ended chan struct{} // closed when the process has ended
	err   error         // how it ended; read it only after ended is closed
	asked atomic.Bool   // it was ended on purpose
}

// running reports whether the process has not ended.
func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// fell reports whether the process ended by itself.
func (p *process) fell() bool { return !p.running() && !p.asked.Load() }

func (p *process) kill() {
	p.asked.Store(true)
	_ = p.cmd.Process.Kill() // fails if it has ended
}

// WorkerName is the name of the worker program. Workers get it as their argument 0, and the
// coordinator program acts as a worker under that name.
const WorkerName = "worker"

// findWorker returns the path of the worker binary: next to this program, or on PATH. Without one,
// as in the coordinator's image, it returns coordinator.
func findWorker(coordinator string) (string, error) {
	if own, err := os.Executable(); err == nil {
		if beside, err := exec.LookPath(filepath.Join(filepath.Dir(own), WorkerName)); err == nil {
			return beside, nil
		}
	}
	if path, err := exec.LookPath(WorkerName); err == nil {
		return filepath.Abs(path)
	}
	return coordinator, nil
}

// run starts a program, with more environment variables if any. No other process with that name
// may run.
func (c *Cluster) run(name, path string, args []string, env ...string) error {
	p := &process{path: path, args: args, log: c.Log(name), ended: make(chan struct{})}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("log of %s: %w", name, err)
	}
	_ = log.Chmod(0o600) // an earlier release has left it open to others; some file systems have no modes
	p.cmd = exec.Command(path, args...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.Env = append(c.environment(name), env...)
	p.cmd.SysProcAttr = bound()
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.workers, name) {
		p.cmd.Args[0] = WorkerName
	}
	if before := c.processes[name]; before != nil && before.running() {
		return errors.Join(fmt.Errorf("%s is running already: end it first", name), log.Close())
	}
	if err := c.onHost(name, func() error { return c.pinned(name, p.cmd.Start) }); err != nil {
		return errors.Join(fmt.Errorf("start %s: %w", name, err), log.Close())
	}
	c.processes[name] = p
	go func() {
		p.err = errors.Join(p.cmd.Wait(), log.Close())
		if p.err == nil && c.o.MayLeave {
			p.asked.Store(true)
		}
		close(p.ended)
	}()
	if err := contain(p.cmd.Process); err != nil && p.running() {
		p.kill()
		return fmt.Errorf("start %s: %w", name, err)
	}
	return nil
}

func (c *Cluster) environment(name string) []string {
	own := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CONVOY_") })
	own = append(own, c.securityVariable())
	if c.o.Environment != nil {
		own = append(own, c.o.Environment(name)...)
	}
	return own
}

// Log returns the path of a process's log.
func (c *Cluster) Log(name string) string { return filepath.Join(c.o.Dir, name+".log") }

func (c *Cluster) process(name string) (*process, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.processes[name]
	if p == nil {
		return nil, fmt.Errorf("no process %q was started: there are %s, %s and %s", name, NATSName, strings.Join(c.replicas, " "), strings.Join(c.workers, " "))
	}
	return p, nil
}

// Running reports whether a process runs. A stopped one does.
func (c *Cluster) Running(name string) bool {
	p, err := c.process(name)
	return err == nil && p.running()
}

// PID returns the process ID that a process got at its last start.
func (c *Cluster) PID(name string) (int, error) {
	p, err := c.process(name)
	if err != nil {
		return 0, err
	}
	return p.cmd.Process.Pid, nil
}

// Wait waits until a process or ctx ends, and returns how the process ended.
func (c *Cluster) Wait(ctx context.Context, name string) (*os.ProcessState, error) {
	p, err := c.process(name)
	if err != nil {
		return nil, err
	}
	select {
	case <-p.ended:
		return p.cmd.ProcessState, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Kill kills a process (SIGKILL on Unix) and waits for its end.
func (c *Cluster) Kill(name string) error {
	_, err := c.end(name, "end", (*os.Process).Kill)
	return err
}

// Term asks a process to exit (SIGTERM on Unix) and waits for its end. The error says how it
// ended.
func (c *Cluster) Term(name string) error {
	p, err := c.end(name, "ask to leave", askToLeave)
	if err == nil && p.err != nil {
		return fmt.Errorf("%s, told to leave: %w: %s", name, p.err, lastLines(p.log))
	}
	return err
}

// end calls do, which ends the process, and waits for the end.
func (c *Cluster) end(name, what string, do func(*os.Process) error) (*process, error) {
	p, err := c.process(name)
	if err != nil {
		return nil, err
	}
	p.asked.Store(true)
	if err := do(p.cmd.Process); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return nil, fmt.Errorf("%s %s: %w", what, name, err)
	}
	<-p.ended
	return p, nil
}

// Stop suspends a process (SIGSTOP on Unix).
func (c *Cluster) Stop(name string) error { return c.signal(name, "halt", halt) }

// Cont continues a suspended process.
func (c *Cluster) Cont(name string) error { return c.signal(name, "go on with", goOn) }

func (c *Cluster) signal(name, what string, do func(*os.Process) error) error {
	p, err := c.process(name)
	if err == nil {
		err = do(p.cmd.Process)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", what, name, err)
	}
	return nil
}

// Expect allows a process to end by itself, for example at a failpoint.
func (c *Cluster) Expect(name string) error {
	p, err := c.process(name)
	if err == nil {
		p.asked.Store(true)
	}
	return err
}

// Restart starts an ended process again with the same command line, addresses and folder. Its
// log continues in the same file.
func (c *Cluster) Restart(name string) error { return c.RestartWith(name) }

// RestartWith is Restart with more environment variables, KEY=VALUE, for this start only.
func (c *Cluster) RestartWith(name string, env ...string) error {
	p, err := c.process(name)
	if err != nil {
		return err
	}
	return c.run(name, p.path, p.args, env...)
}

// Fallen returns an error if a process has ended by itself.
func (c *Cluster) Fallen() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for name, p := range c.processes {
		if p.fell() {
			errs = append(errs, fmt.Errorf("%s ended by itself (%w): %s", name, p.err, lastLines(p.log)))
		}
	}
	return errors.Join(errs...)
}

// lastLines returns the end of a log.
func lastLines(path string) string {
	const most = 600 // bytes
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text[max(0, len(text)-most):]))
}

// waitListening waits until a process accepts connections.
func (c *Cluster) waitListening(ctx context.Context, name, address string) error {
	return c.await(ctx, "connection to "+name, func(ctx context.Context) (bool, string) {
		d := net.Dialer{Timeout: time.Second}
		conn, err := d.DialContext(ctx, "tcp", address)
		if err != nil {
			return false, err.Error()
		}
		return conn.Close() == nil, address
	})
}

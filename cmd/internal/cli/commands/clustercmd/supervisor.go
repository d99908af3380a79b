package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/internal/lab/local"
	"convoy/internal/system/sleep"
	"convoy/internal/text/layout"
)

// restartAfter is long enough to see the cluster continue without a process.
const restartAfter = 3 * time.Second

// A supervisor keeps the processes of `cluster up` running, and their IDs in files.
type supervisor struct {
	cluster *local.Cluster
	dir     string

	mu    sync.Mutex
	notes io.Writer
}

func (s *supervisor) names() []string {
	return slices.Concat(s.cluster.Replicas(), []string{local.NATSName}, s.cluster.Workers())
}

// note ignores errors, because the cluster can run without its terminal.
func (s *supervisor) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = layout.Printf(s.notes, format+"\n", args...)
}

func (s *supervisor) pidFile(name string) string { return filepath.Join(s.dir, name+".pid") }

func (s *supervisor) writePID(name string) (int, error) {
	pid, err := s.cluster.PID(name)
	if err != nil {
		return 0, err
	}
	return pid, os.WriteFile(s.pidFile(name), fmt.Appendln(nil, pid), 0o644)
}

// removePID runs when a process has ended, since the system may give its ID to another one.
func (s *supervisor) removePID(name string) error {
	if err := os.Remove(s.pidFile(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// keepRunning starts a process again whenever it ends, until ctx ends.
func (s *supervisor) keepRunning(ctx context.Context, name string) error {
	for {
		state, err := s.cluster.Wait(ctx, name)
		if ctx.Err() != nil {
			return nil
		}
		if err := errors.Join(err, s.removePID(name)); err != nil {
			return err
		}
		s.note("%s ended (%v); see %s", name, state, s.cluster.Log(name))
		if !sleep.For(ctx, restartAfter) {
			return nil
		}
		if s.removed(ctx, name) {
			s.note("%s was removed from the cluster, and stays stopped", name)
			return nil
		}
		if err := s.cluster.Restart(name); err != nil {
			return err
		}
		pid, err := s.writePID(name)
		if err != nil {
			return err
		}
		s.note("%s runs again as process %d", name, pid)
	}
}

// removed reports whether a leader says that a coordinator is not a member.
func (s *supervisor) removed(ctx context.Context, name string) bool {
	if !slices.Contains(s.cluster.Replicas(), name) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // all coordinators may be down
	defer cancel()
	status, err := s.cluster.Client().Cluster(ctx)
	return err == nil && status.GetLeader() != "" && stage(status, name) == ""
}

// stop asks the processes to exit and waits for them. NATS is last, because the others use it.
func (s *supervisor) stop() error {
	var errs []error
	for _, names := range [][]string{s.cluster.Workers(), s.cluster.Replicas(), {local.NATSName}} {
		var group errgroup.Group
		for _, name := range names {
			if s.cluster.Running(name) {
				group.Go(func() error { return s.cluster.Term(name) })
			}
			errs = append(errs, s.removePID(name))
		}
		errs = append(errs, group.Wait())
	}
	s.note("the cluster has stopped; the same command continues it")
	return errors.Join(append(errs, s.cluster.Close())...)
}

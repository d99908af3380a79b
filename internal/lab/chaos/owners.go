package chaos

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"convoy/internal/system/failpoint"
)

// maxPasses is how often an owner passes its failpoint at most: within a few steps.
const maxPasses = 8

// addedByWorkers reports whether the text about sums in a job's status means all-reduce.
var addedByWorkers = regexp.MustCompile(`^added by \d+ workers`).MatchString

func (o Options) needsOwners() bool { return slices.Contains(o.Kinds, KillOwner) }

// hasOwners reports whether the job uses all-reduce, and if not, why.
func (in *injector) hasOwners(ctx context.Context) (bool, string) {
	s, err := in.cluster.Client().Status(ctx, in.job)
	if err != nil {
		return false, err.Error()
	}
	return addedByWorkers(s.GetSums()), "the sums are " + s.GetSums()
}

// killOwner ends a worker at a failpoint, because a signal would rarely hit a sum.
func (in *injector) killOwner(f fault) (action, error) {
	target, err := in.target(busyWorker, f.roll)
	point := failpoint.Owners[f.nth%len(failpoint.Owners)]
	pass := maxPasses - int(f.roll>>32%maxPasses)
	return action{
		target: fmt.Sprintf("%s (%s)", target, point), begin: func() error { return in.dieAt(target, point, pass) },
		lasts: in.untilRecovered, heal: func() error { return in.cluster.Restart(target) },
	}, err
}

// dieAt restarts a worker with a failpoint, and waits until it has died there.
func (in *injector) dieAt(name string, p failpoint.Point, pass int) error {
	in.messages.slow.Store(true) // the job must not end while the worker joins
	defer in.messages.slow.Store(false)
	c := in.cluster
	before, err := deaths(c.Log(name), p)
	if err != nil {
		return err
	}
	if err := c.Kill(name); err != nil {
		return err
	}
	if err := c.RestartWith(name, fmt.Sprintf("%s=%s:%d", failpoint.Variable, p, pass)); err != nil {
		return err
	}
	if err := in.awaitEnd(name); err != nil {
		return err
	}
	if after, err := deaths(c.Log(name), p); err != nil || after > before {
		return err
	}
	return c.Fallen() // it died of something else
}

// awaitEnd waits until a process has ended. It returns errOver if the job ends first.
func (in *injector) awaitEnd(name string) error {
	ctx, cancel := context.WithTimeout(in.ctx, patience)
	defer cancel()
	for ticks := time.Tick(5 * time.Millisecond); in.cluster.Running(name); {
		if in.progress.ended() {
			return errOver
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s did not reach its failpoint: %w", name, context.Cause(ctx))
		case <-ticks:
		}
	}
	return nil
}

// deaths counts how often a log says that its process died at a point.
func deaths(log string, p failpoint.Point) (int, error) {
	text, err := os.ReadFile(log)
	return strings.Count(string(text), p.LastWords()), err
}

package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"convoy/internal/formats/rundir"
	"convoy/internal/lab/local"
)

// injector injects scheduled faults into a running cluster.
type injector struct {
	ctx      context.Context
	cluster  *local.Cluster
	job      string
	messages *messageFaults
	progress *progress
	replicas int
	notify   func(string)
	report   *Report

	needsOwners bool // each fault waits until the job uses all-reduce
}

const (
	// holdFor is the least time that a lasting fault lasts. It is longer than a
	// leader's lease, and than the second after which a leader without NATS hands over.
	holdFor = 1500 * time.Millisecond
	// holdMost is when a fault that stops the job is healed.
	holdMost = 4 * time.Second
)

// run injects the faults one after the other. It stops early if the job ends.
func (in *injector) run(faults []fault) error {
	for i, f := range faults {
		err := in.progress.wait(in.ctx, f.step, patience)
		if err == nil {
			err = in.awaitHealthy()
		}
		if err == nil {
			err = in.inject(f, i+1, len(faults))
		}
		if errors.Is(err, errOver) {
			return nil // the report counts what is missing
		}
		if err != nil {
			return fmt.Errorf("fault %d of %d, %s at step %d: %w", i+1, len(faults), f.kind, in.progress.done(), err)
		}
	}
	return nil
}

// awaitHealthy waits until the cluster has recovered from the previous fault: two
// faults at once could take a majority. It slows the job down meanwhile, so that a
// short job does not end first.
func (in *injector) awaitHealthy() error {
	in.messages.slow.Store(true)
	defer in.messages.slow.Store(false)
	ctx, cancel := context.WithTimeout(in.ctx, patience)
	defer cancel()
	for ticks := time.Tick(20 * time.Millisecond); ; {
		if in.progress.ended() {
			return errOver
		}
		if err := in.cluster.Fallen(); err != nil {
			return err
		}
		healthy, why := in.healthy(ctx)
		if healthy {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the cluster did not recover: %s: %w", why, ctx.Err())
		case <-ticks:
		}
	}
}

// healthy reports whether all coordinators vote, hold the job's state and are connected to
// NATS, and all workers have joined the job.
func (in *injector) healthy(ctx context.Context) (bool, string) {
	s, err := in.cluster.Client().Cluster(ctx)
	if err != nil {
		return false, err.Error()
	}
	if s.GetLeader() == "" {
		return false, "no coordinator leads"
	}
	for _, r := range s.GetReplicas() {
		if !r.GetReachable() || !r.GetNats() || !in.owns(r.GetJob()) || r.GetStage() != "voter" {
			return false, fmt.Sprintf("%s is not ready: %s", r.GetId(), r.GetProblem())
		}
	}
	ready := 0
	for _, w := range s.GetWorkers() {
		if in.owns(w.GetJob()) {
			ready++
		}
	}
	if all := len(in.cluster.Workers()); ready < all {
		return false, fmt.Sprintf("%d of %d workers have joined", ready, all)
	}
	if in.needsOwners {
		return in.hasOwners(ctx)
	}
	return true, ""
}

// owns reports whether an ID is that of the job, or of one of its folds.
func (in *injector) owns(id string) bool { return id == in.job || rundir.FoldOf(id) == in.job }

// inject injects one fault, heals it, and reports how long the job was held up.
func (in *injector) inject(f fault, number, of int) error {
	a, err := in.action(f)
	if err != nil {
		return err
	}
	if err := a.begin(); err != nil {
		return err
	}
	at, step := time.Now(), in.progress.done()
	if err := in.hold(a, step); err != nil && !errors.Is(err, errOver) {
		return errors.Join(err, a.heal())
	}
	if err := a.heal(); err != nil {
		return err
	}
	err = in.progress.wait(in.ctx, step+stepsOfFault, patience)
	recovery, counts := in.progress.longest(at, step, stepsOfFault)
	if !counts {
		return err // the job had ended before the fault
	}
	e := Event{ElapsedSeconds: rounded(in.progress.since(at)), Step: step, Kind: f.kind, Target: a.target, RecoverySeconds: rounded(recovery)}
	in.report.add(e)
	in.notify(fmt.Sprintf("fault %d of %d: %s %s at step %d: longest wait for a step %.0f ms", number, of, e.Kind, e.Target, e.Step, 1000*e.RecoverySeconds))
	return err
}

// hold waits until a lasting fault may be healed.
func (in *injector) hold(a action, step int) error {
	if a.lasts == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(in.ctx, holdMost)
	defer cancel()
	over := time.After(a.atLeast)
	err := a.lasts(ctx, step)
	if ctx.Err() != nil {
		return context.Cause(in.ctx) // holdMost has passed
	}
	if err != nil {
		return err
	}
	in.messages.slow.Store(true) // the recovery is measured; the job must not end yet
	defer in.messages.slow.Store(false)
	select {
	case <-over:
	case <-in.ctx.Done():
	}
	return context.Cause(in.ctx)
}

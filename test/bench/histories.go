package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/sleep"
)

const (
	// The leader gets recoveryTime or recoverySteps after the last change, whichever is later.
	recoveryTime, recoverySteps = 2 * time.Minute, 30
	// The median of the next judgedSteps may be maxRegret times the step of the best fixed set of workers.
	judgedSteps, maxRegret = 15, 1.15
	// historyTimeout ends a history whose job stalls.
	historyTimeout = 20 * time.Minute
)

func historiesPart() part {
	return part{
		name: "histories", subjects: []string{"resnet20"}, measure: histories,
		columns: labels("seed", "coordinators", "workers", "time for an example; slow cores; slow link", "changes", "leader", "step, ms", "best fixed set",
			"step ÷ best", "micro-batches: job; best", "summed by", "result"),
	}
}

// histories lets machines join, leave, slow down and recover under a job in each seeded cluster. It fails
// if the job then stays slower than maxRegret allows, or if its ledger differs from one worker's.
//
// The best fixed set of workers is measured afterwards, in the same cluster. Eight workers have 255 sets,
// but few need a run, because there are only three kinds of workers. Equal ones are interchangeable, a set
// cannot win if a strictly better worker could replace one of its own, and neither can a set whose
// computation or slowest link alone takes longer than the best step so far.
func histories(ctx context.Context, m *machine, _ string) ([]row, error) {
	return m.eachSeed(ctx, "1-10", func(ctx context.Context, run seededRun) (row, error) {
		r := replay{history: drawHistory(run.seed), seededRun: run}
		err := r.measure(ctx)
		if err == nil && r.chosen.ms > maxRegret*r.best.ms {
			err = errors.New("a fixed set of workers is faster than the leader's choice")
		}
		return newRow(run.seed, len(r.coordinators), len(r.workers), fmt.Sprintf("%v; ×%d; %v", r.example, r.slowdown, r.slowRate), r.history, r.leader,
			r.chosen.milliseconds(), r.best.milliseconds(), fmt.Sprintf("%.2f", r.chosen.ms/r.best.ms),
			r.chosen.shares+"; "+r.best.shares, r.chosen.sums+"; "+r.best.sums), err
	})
}

// A replay is a history on a real cluster.
type replay struct {
	history
	seededRun
	cluster *local.Cluster

	leader       string // at the job's end
	chosen, best pace   // of the job, and of the best fixed set
}

func (r *replay) measure(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	if err := r.start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.cluster.Fallen(), r.cluster.Close()) }()
	for name, c := range r.first {
		if err := r.set(name, c); err != nil {
			return err
		}
	}
	if r.chosen, err = r.train(ctx, 1, r.play); err != nil {
		return err
	}
	if r.leader, err = r.cluster.Leader(ctx); err != nil {
		return err
	}
	return r.findBest(ctx)
}

// start starts the cluster with all machines healthy.
func (r *replay) start(ctx context.Context) error {
	err := os.Mkdir(r.dir, 0o755)
	for _, name := range slices.Concat(r.coordinators, r.workers) {
		err = errors.Join(err, r.writeSpeed(name, healthy))
	}
	if err != nil {
		return err
	}
	r.cluster, err = local.Start(ctx, local.Options{
		Replicas: len(r.coordinators), Workers: len(r.workers), Hosts: true, Coordinator: coordinator, Worker: worker, Dir: r.dir,
		LinkOf: func(name string) local.Link { return r.link(name, healthy) },
		Environment: func(name string) []string {
			return []string{failpoint.Variable + "=" + failpoint.SpeedFile(r.speedFile(name)), "GOMAXPROCS=1"} // idle threads spin
		},
	})
	return err
}

func (r *replay) speedFile(name string) string { return filepath.Join(r.dir, name+".speed") }

func (r *replay) writeSpeed(name string, c condition) error {
	example := r.example * time.Duration(r.slowness(c))
	return os.WriteFile(r.speedFile(name), []byte(failpoint.Speed{Forward: example / 3, Training: example}.String()), 0o644)
}

// set puts a machine into a condition. Its process keeps running if only its link or its cores change.
func (r *replay) set(name string, c condition) error {
	if c == absent {
		return r.cluster.Term(name)
	}
	err := errors.Join(r.writeSpeed(name, c), r.cluster.ShapeLink(name, r.link(name, c)))
	if err != nil || r.cluster.Running(name) {
		return err
	}
	return r.cluster.Restart(name)
}

// train runs the job on at least minWorkers until watch returns, and checks its ledger.
func (r *replay) train(ctx context.Context, minWorkers int, watch func(context.Context, *lab.Job) (pace, error)) (pace, error) {
	s := r.job
	s.File = fmt.Appendf(slices.Clone(s.File), "workers: {min: %d}\n", minWorkers)
	j, err := lab.Submit(ctx, r.cluster.Client(), s)
	if err != nil {
		return pace{}, err
	}
	if _, err := j.AwaitRows(ctx, 1); err != nil {
		return pace{}, err
	}
	p, err := watch(ctx, j)
	if err == nil {
		_, err = j.Client.Cancel(ctx, j.ID)
	}
	return p, errors.Join(err, compareLedgers(j.Rows, r.want))
}

// play makes the changes under a job, and returns its pace after the time for recovery.
func (r *replay) play(ctx context.Context, j *lab.Job) (pace, error) {
	for _, c := range r.changes {
		if !sleep.For(ctx, c.after) {
			return pace{}, ctx.Err()
		}
		if err := r.set(c.machine, c.to); err != nil {
			return pace{}, err
		}
	}
	changed := time.Now()
	var p pace
	s, err := j.Await(ctx, time.Second, func() bool {
		p = paceOf(afterRecovery(j.Rows, changed), judgedSteps)
		return p.ms > 0
	})
	if err == nil {
		p.sums = summedBy(s)
	}
	return p, err
}

// afterRecovery returns the rows from the one that ends the time for recovery from a change.
func afterRecovery(rows []*api.LedgerRow, changed time.Time) []*api.LedgerRow {
	steps := 0
	for i, row := range rows {
		since := time.Unix(0, row.DoneUnixNanos()).Sub(changed)
		if since > 0 && !row.Evaluation {
			steps++
		}
		if since >= recoveryTime && steps >= recoverySteps {
			return rows[i:]
		}
	}
	return nil
}

// findBest measures the sets of workers that can be the fastest, and prints each.
func (r *replay) findBest(ctx context.Context) error {
	bestMS := math.Inf(1)
	for _, set := range r.candidates(r.cluster.NATSOf) {
		if float64(r.minStep(set).Milliseconds()) >= bestMS {
			break
		}
		p, err := r.measureFixed(ctx, set)
		if err != nil {
			return fmt.Errorf("the fixed set %v: %w", set, err)
		}
		progress("seed %d, only %s: %s ms, %s", r.seed, strings.Join(set, " "), p.milliseconds(), p.shares)
		if p.ms < bestMS {
			r.best, bestMS = p, p.ms
		}
	}
	if r.best.ms == 0 {
		return fmt.Errorf("all fixed sets: %w", errFewSteps)
	}
	return nil
}

// measureFixed trains on all workers of a set while the others are stopped. The set's workers start anew,
// so that the leader's earlier measurements do not slow it down. A step that is too long to measure is infinite.
func (r *replay) measureFixed(ctx context.Context, set []string) (_ pace, err error) {
	for _, name := range r.workers {
		err = errors.Join(err, r.cluster.Term(name))
	}
	for _, name := range set {
		err = errors.Join(err, r.cluster.Restart(name))
	}
	if err != nil {
		return pace{}, err
	}
	return r.train(ctx, len(set), func(ctx context.Context, j *lab.Job) (pace, error) {
		p, err := settle(ctx, j, math.Inf(1))
		if err == nil && p.ms < maxRegret*r.chosen.ms { // a contender gets more time to tune its shares
			var later pace
			if later, err = settle(ctx, j, math.Inf(1)); later.ms < p.ms {
				p = later
			}
		}
		if errors.Is(err, errFewSteps) {
			return pace{ms: math.Inf(1)}, nil
		}
		return p, err
	})
}

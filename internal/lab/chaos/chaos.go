// Package chaos injects faults into a local cluster while it runs a job, and compares
// the result with an undisturbed run of the same job.
//
// It owns the schedule of faults, the injector and the verdict; package local owns the
// processes and the links. The same seed injects the same kinds of faults at the same
// steps. Each kind is injected as often as asked while the job runs, or the verdict says
// that it was not. The next fault waits until the cluster has recovered, so that two
// faults together never break the quorum. The method is that of Jepsen and of Netflix's
// Chaos Monkey with a stricter question: not whether the outcome is allowed, but whether
// it is identical, bit for bit.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/job"
)

// Kind is a kind of fault.
type Kind string

// The kinds.
const (
	KillLeader  Kind = "kill-leader"  // SIGKILL to the coordinator that leads
	KillWorker  Kind = "kill-worker"  // SIGKILL to a worker that has a share
	KillReplica Kind = "kill-replica" // SIGKILL to a coordinator that does not lead
	Pause       Kind = "pause"        // SIGSTOP to a coordinator or worker, and SIGCONT
	RestartNATS Kind = "restart-nats" // SIGKILL to NATS, which is started again
	Partition   Kind = "partition"    // a process is cut off from others, or held back
	Duplicate   Kind = "duplicate"    // messages arrive again, later
	Corrupt     Kind = "corrupt"      // bits of messages are flipped
	KillAll     Kind = "kill-all"     // SIGKILL to all coordinators at once
	KillOwner   Kind = "kill-owner"   // a worker dies in the middle of an all-reduce
	LoseDisk    Kind = "lose-disk"    // a coordinator is killed, and starts again with an empty folder
)

// Kinds are the default. KillAll is not one of them: it erases every copy of the job's
// state in memory, so that steps must be computed again. Nor is KillOwner, which needs a
// large gradient, or LoseDisk, whose repair takes seconds.
var Kinds = []Kind{KillLeader, KillWorker, KillReplica, Pause, RestartNATS, Partition, Duplicate, Corrupt}

// All has every kind.
var All = append(slices.Clone(Kinds), KillAll, KillOwner, LoseDisk)

// Options set up Run.
type Options struct {
	// Cluster sets Replicas, Workers, Threads, Insecure, the binaries and the folder for both
	// runs. The default is a new folder, which is kept if something went wrong. Run
	// sets the rest.
	Cluster local.Options
	Job     client.Submission // Run sets its request ID
	Kinds   []Kind            // default: all of the package's Kinds that the cluster can have
	Times   int               // how often each kind is injected, at least 1
	Seed    uint64
	// Notify, if not nil, is called with one line for each event.
	Notify func(string)
}

const (
	// stepsOfFault is how many published steps after a fault are watched for its
	// recovery time, and so the least that a fault needs.
	stepsOfFault = 3
	// patience is how long a cluster may make no progress before it counts as stuck.
	patience = 2 * time.Minute
)

func (o *Options) check() error {
	o.Cluster.Replicas = max(o.Cluster.Replicas, 1)
	if o.Cluster.Workers < 1 {
		return errors.New("a cluster without workers computes nothing: give at least 1")
	}
	if o.Notify == nil {
		o.Notify = func(string) {}
	}
	if len(o.Kinds) == 0 {
		o.Kinds = slices.Clone(Kinds)
		if o.Cluster.Replicas == 1 {
			o.Kinds = slices.DeleteFunc(o.Kinds, func(k Kind) bool { return k == KillReplica })
		}
	}
	if slices.Contains(o.Kinds, KillReplica) && o.Cluster.Replicas == 1 {
		return fmt.Errorf("%s with one replica, which leads: use %s, or more replicas", KillReplica, KillLeader)
	}
	if slices.Contains(o.Kinds, LoseDisk) && o.Cluster.Replicas < 3 {
		return fmt.Errorf("%s with fewer than three replicas would leave no majority: use more replicas", LoseDisk)
	}
	if o.needsOwners() && o.Cluster.Workers == 1 {
		return fmt.Errorf("%s with one worker, which adds no sums: use %s, or more workers", KillOwner, KillWorker)
	}
	return nil
}

// Run runs the job without and with faults. The error says why the test could not run;
// the report says whether the cluster passed it.
func Run(ctx context.Context, o Options) (Report, error) {
	if err := o.check(); err != nil {
		return Report{}, err
	}
	r := newReport(o)
	temporary := o.Cluster.Dir == ""
	if temporary {
		var err error
		if o.Cluster.Dir, err = os.MkdirTemp("", "convoy-chaos-"); err != nil {
			return r, fmt.Errorf("folder of the clusters: %w", err)
		}
	}
	err := o.both(ctx, &r)
	if temporary && (r.Passed || errors.Is(err, context.Canceled)) {
		return r, errors.Join(err, os.RemoveAll(o.Cluster.Dir))
	}
	r.Logs = o.Cluster.Dir
	if err != nil {
		err = fmt.Errorf("%w; the logs are in %s", err, o.Cluster.Dir)
	}
	return r, err
}

// both runs the job without faults and then with them.
func (o Options) both(ctx context.Context, r *Report) error {
	o.Notify(fmt.Sprintf("reference: %d replicas, %d workers, no faults", o.Cluster.Replicas, o.Cluster.Workers))
	reference, err := o.reference(ctx)
	if err != nil {
		return fmt.Errorf("reference run: %w", err)
	}
	r.reference(reference)
	o.Notify(fmt.Sprintf("reference: %d steps in %.1f s, digest %s", r.Steps, r.ReferenceSeconds, r.ReferenceDigest))
	if o.needsOwners() && !addedByWorkers(reference.sums) {
		return fmt.Errorf("%s needs workers that add the sums, but they were %s: use a larger network or more workers, and no audits", KillOwner, cmp.Or(reference.sums, "added by the leader"))
	}
	faults, err := schedule(o.Seed, o.Kinds, o.Times, int(r.Steps))
	if err != nil {
		return err
	}
	return o.disturbed(ctx, faults, reference, r)
}

// outcome is the result of one run.
type outcome struct {
	status   *api.JobStatus
	rows     []*api.LedgerRow // the job's, and then those of its folds, whose steps are numbered on
	folds    uint64           // the steps of the folds
	progress *progress
	sums     string // how gradients were reduced, in the status's words; all-reduce if it was ever used
}

// reference runs the job without faults.
func (o Options) reference(ctx context.Context) (outcome, error) {
	o.Cluster.Dir = filepath.Join(o.Cluster.Dir, "reference")
	return o.run(ctx, newMessageFaults(o.Seed), nil)
}

// disturbed runs the job with the faults and completes the report.
func (o Options) disturbed(ctx context.Context, faults []fault, reference outcome, r *Report) error {
	o.Cluster.Dir = filepath.Join(o.Cluster.Dir, "disturbed")
	m := newMessageFaults(o.Seed)
	got, err := o.run(ctx, m, func(ctx context.Context, c *local.Cluster, job string) error {
		in := &injector{ctx: ctx, cluster: c, job: job, messages: m, progress: m.progress, replicas: o.Cluster.Replicas, notify: o.Notify, report: r}
		in.needsOwners = o.needsOwners()
		return in.run(faults)
	})
	if err != nil {
		return err
	}
	r.judge(o, got, reference)
	return nil
}

// run starts a cluster, submits the job, calls disturb, and waits until the job ends.
func (o Options) run(ctx context.Context, m *messageFaults, disturb func(context.Context, *local.Cluster, string) error) (got outcome, err error) {
	cluster := o.Cluster
	cluster.Links, cluster.Messages = true, m.filter
	c, err := local.Start(ctx, cluster)
	if err != nil {
		return got, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	m.progress.begin()
	o.Job.RequestID = fmt.Sprintf("chaos-%016d", time.Now().UnixNano())
	s, err := c.Client().Submit(ctx, o.Job)
	if err != nil {
		return got, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watched := make(chan error, 1)
	go func() {
		err := got.watch(ctx, c.Client(), s.GetJob())
		m.progress.end()
		watched <- err
	}()
	if disturb != nil {
		if err := disturb(ctx, c, s.GetJob()); err != nil {
			stop(err)
			return got, errors.Join(err, ignore(<-watched, err))
		}
	}
	if err := <-watched; err != nil {
		return got, err
	}
	got.progress = m.progress
	if err := got.readLedgers(ctx, c.Client(), len(o.Job.Folds)); err != nil {
		return got, fmt.Errorf("read the ledger: %w", err)
	}
	return got, nil
}

// readLedgers reads the rows of the finished job and of its folds.
func (o *outcome) readLedgers(ctx context.Context, c *client.Client, folds int) error {
	read := func(id string, first uint64) error {
		for row, err := range c.Rows(ctx, id, 0) {
			if err != nil {
				return err
			}
			row.Step += first
			o.rows = append(o.rows, row)
		}
		return nil
	}
	err := read(o.status.GetJob(), 0)
	for fold := 0; fold < folds && err == nil; fold++ {
		var s *api.JobStatus
		if s, err = c.Status(ctx, job.FoldID(o.status.GetJob(), fold)); err == nil {
			err = read(s.GetJob(), o.steps())
			o.folds += s.GetSteps()
		}
	}
	return err
}

// steps counts those of the job and of its folds.
func (o *outcome) steps() uint64 { return o.status.GetSteps() + o.folds }

// ignore drops an error that only repeats cause.
func ignore(err, cause error) error {
	if errors.Is(err, cause) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// watch waits until the job has finished. Any other end is an error.
func (o *outcome) watch(ctx context.Context, c *client.Client, job string) error {
	err := c.Watch(ctx, job, func(s *api.JobStatus) error {
		o.status = s
		if !addedByWorkers(o.sums) {
			o.sums = cmp.Or(s.GetSums(), o.sums)
		}
		return nil
	})
	if last := o.status; err == nil && last.GetPhase() != api.Phase_PHASE_FINISHED {
		return fmt.Errorf("the job ended as %v at step %d: %s", last.GetPhase(), last.GetStep(), last.GetReason())
	}
	return err
}

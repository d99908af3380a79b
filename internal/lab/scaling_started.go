package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"convoy/internal/lab/local"
	"convoy/internal/lists"
)

// measureStarted starts a cluster on this machine, has it train, and fills in the figures of p.
func (o ScalingOptions) measureStarted(ctx context.Context, t trial, p *ScalingPoint) (err error) {
	net, err := networkOf(t.Recipe)
	if err != nil {
		return err
	}
	p.Pinned = local.Pins && p.Workers*o.Threads <= runtime.NumCPU()
	if p.others, err = busyCores(ctx); err != nil {
		return err
	}
	begin, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cluster, err := o.start(begin, *p)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	limit := stepLimit(net.StepOf(*p), slices.Min(append(local.Bandwidths{o.Link}, o.WorkerLinks...)))
	if o.Subject != nil {
		limit = max(limit, longPatience)
	}
	if o.Link > 0 {
		if err := o.limitLinksAfterLoading(ctx, cluster, t, limit); err != nil {
			return err
		}
	}
	j, err := Submit(ctx, cluster.Client(), t.submission())
	if err != nil {
		return err
	}
	w := sampler{o: o, job: j, local: cluster}
	if err := w.take(ctx, t.Recipe.Sequence(), limit, p); err != nil || o.Link == 0 {
		return err
	}
	step := net.StepOf(*p) // p says by now who added
	step.leader = max(0, slices.Index(cluster.Replicas(), w.after.GetLeader()))
	p.Traffic = step.traffic(w.samples[0].links, w.samples[parts].links, p.Steps)
	return nil
}

// limitLinksAfterLoading lets the workers download a job's data at full speed, and then limits the
// links. It restarts the workers, because the leader remembers the bandwidth of a running worker, and
// would take the links that it measures later for slower ones.
func (o ScalingOptions) limitLinksAfterLoading(ctx context.Context, cluster *local.Cluster, t trial, limit time.Duration) error {
	j, err := Submit(ctx, cluster.Client(), t.submission())
	if err != nil {
		return err
	}
	if _, err := stepEnds(ctx, j, 1, limit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := cluster.Client().Cancel(ctx, j.ID); err != nil {
		return err
	}
	for _, name := range cluster.Workers() {
		if err := errors.Join(cluster.Term(name), cluster.Restart(name)); err != nil {
			return err
		}
	}
	rates := lists.Map(o.fastestWorkers(len(cluster.Workers())), o.linkOf)
	if err := cluster.LimitLinks(o.Link, o.Loss/100, rates...); err != nil {
		return err
	}
	return cluster.WaitReady(ctx)
}

// start starts the cluster of a point. Its links are not limited yet.
func (o ScalingOptions) start(ctx context.Context, p ScalingPoint) (*local.Cluster, error) {
	cluster, err := local.Start(ctx, local.Options{
		Replicas: p.Replicas, Workers: p.Workers, Threads: o.Threads, Pin: p.Pinned, Worker: o.Worker, Hosts: o.Link > 0, Delay: o.Delay,
		WorkerNames: lists.Map(o.fastestWorkers(p.Workers), workerName),
	})
	if err != nil || o.Link == 0 {
		return cluster, err
	}
	// With the same leader, every measurement has the same traffic on the same links.
	if err := cluster.MakeLeader(ctx, cluster.Replicas()[0]); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	return cluster, nil
}

// fastestWorkers returns the n workers of the largest cluster that have the fastest links, in
// ascending order. They are numbered from 0.
func (o ScalingOptions) fastestWorkers(n int) []int {
	all := make([]int, slices.Max(o.Workers))
	for i := range all {
		all[i] = i
	}
	slices.SortStableFunc(all, func(a, b int) int { return cmp.Compare(o.linkOf(b), o.linkOf(a)) })
	slices.Sort(all[:n])
	return all[:n]
}

func (o ScalingOptions) linkOf(worker int) local.Bandwidth {
	if worker < len(o.WorkerLinks) {
		return o.WorkerLinks[worker]
	}
	return o.Link
}

func workerName(worker int) string { return fmt.Sprint("w", worker+1) }

// stepLimit returns the time after which a step counts as stalled.
func stepLimit(s ClusterStep, link local.Bandwidth) time.Duration {
	if link == 0 {
		return patience
	}
	s.allReduce = false // the slower way, to which a cluster can fall back
	return patience + time.Duration(4*s.linkSeconds(link))*time.Second
}

package scaling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/lab/local/hosts"
	"convoy/internal/system/host"
)

const (
	parts     = 5 // of a measurement; a figure is their median
	warmSteps = 4 // before it
	warmTime  = 2 * time.Second
	warmLong  = 5 * time.Second // after it, half of warmSteps are enough
	patience  = 2 * time.Minute // for a cluster to begin, and for each step besides its traffic
)

// measure starts a cluster, has it train, and takes its figures.
func (o Options) measure(ctx context.Context, replicas, workers int) (p Point, err error) {
	p = Point{Replicas: replicas, Workers: workers, Batch: o.Batch, MicroBatches: o.microBatches(workers)}
	if o.Mode == Weak {
		p.Batch *= workers
	}
	p.Pinned = local.Pins && workers*o.Threads <= runtime.NumCPU()
	begin, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cluster, err := o.start(begin, p)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	j := Job{
		Model: o.Model, Batch: p.Batch, MicroBatches: p.MicroBatches, Workers: workers,
		Wire: o.Wire, WireUnit: o.WireUnit, Simulate: o.Simulate,
	}
	id, err := j.Submit(begin, cluster.Client())
	if err != nil {
		return p, err
	}
	err = p.take(ctx, cluster, id, o)
	return p, err
}

// start starts the cluster of a point. Its links are not limited yet.
func (o Options) start(ctx context.Context, p Point) (*local.Cluster, error) {
	cluster, err := local.Start(ctx, local.Options{
		Replicas: p.Replicas, Workers: p.Workers, Threads: o.Threads, Pin: p.Pinned, Worker: o.Worker, Hosts: o.Link > 0, Delay: o.Delay,
	})
	if err != nil || o.Link == 0 {
		return cluster, err
	}
	if err := leadWithFirst(ctx, cluster); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	return cluster, nil
}

// leadWithFirst makes the first coordinator the leader, so that every measurement has the same
// traffic on the same links.
func leadWithFirst(ctx context.Context, cluster *local.Cluster) error {
	first := cluster.Replicas()[0]
	leader, err := cluster.Leader(ctx)
	if err != nil || leader == first {
		return err
	}
	if _, err := cluster.Client().TransferLeader(ctx, first); err != nil {
		return fmt.Errorf("make %s the leader: %w", first, err)
	}
	return cluster.WaitReady(ctx)
}

// sample is how far a job was at some time.
type sample struct {
	at    time.Time
	steps uint64        // training steps done
	rows  uint64        // the same with evaluations
	cpu   time.Duration // used on this machine
	links map[string]hosts.Traffic
}

// errEnough ends watching.
var errEnough = errors.New("enough")

// follow passes a job's statuses to see until that returns errEnough. It fails if the job ends, or
// if a step takes longer than limit.
func follow(ctx context.Context, cl *client.Client, id string, limit time.Duration, see func(context.Context, *api.JobStatus) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(limit, func() { cancel(fmt.Errorf("no step has ended for %v", limit)) })
	defer stalled.Stop()
	var seen uint64 // steps
	err := cl.Watch(ctx, id, func(s *api.JobStatus) error {
		if s.GetPhase().Ended() {
			return fmt.Errorf("job %s ended: %s", id, s.GetReason())
		}
		if s.GetStep() > seen {
			seen = s.GetStep()
			stalled.Reset(limit)
		}
		return see(ctx, s)
	})
	if !errors.Is(err, errEnough) {
		return errors.Join(cmp.Or(context.Cause(ctx), err), errors.New("the job was not measured to the end"))
	}
	return nil
}

// take follows the job through its warm-up and its measurement.
func (p *Point) take(ctx context.Context, cluster *local.Cluster, id string, o Options) error {
	net, err := NewNetwork(o.Model, o.Wire)
	if err != nil {
		return err
	}
	limit := stepLimit(net.StepOf(*p), o.Link)
	cl, w := cluster.Client(), sampler{o: o, cluster: cluster}
	var seen uint64 // steps
	err = follow(ctx, cl, id, limit, func(ctx context.Context, s *api.JobStatus) error {
		if len(w.samples) > 0 {
			p.added(s.GetSums())
		}
		if s.GetTrainingSteps() <= seen {
			return nil
		}
		seen = s.GetTrainingSteps()
		return w.stepEnded(ctx, sample{at: time.Now(), steps: seen, rows: s.GetStep()})
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	after, err := cl.Cluster(ctx)
	if err != nil {
		return err
	}
	if err := p.readLedger(ctx, cl, id, w.samples); err != nil {
		return err
	}
	first, last := w.samples[0], w.samples[parts]
	p.rate(w.samples)
	p.shares(w.before, after)
	p.costs(o, last.cpu-first.cpu, runtime.NumCPU())
	if o.Link > 0 {
		step := net.StepOf(*p)
		step.leader = max(0, slices.Index(cluster.Replicas(), after.GetLeader()))
		p.Traffic = step.traffic(first.links, last.links, p.Steps)
	}
	return nil
}

// stepLimit returns the time after which a step counts as stalled.
func stepLimit(s Step, link hosts.Rate) time.Duration {
	if link == 0 {
		return patience
	}
	s.allReduce = false // the slower way, to which a cluster can fall back
	return patience + time.Duration(4*s.linkSeconds(link))*time.Second
}

// sampler takes the samples of one measurement.
type sampler struct {
	o       Options
	cluster *local.Cluster
	start   sample             // of the warm-up
	before  *api.ClusterStatus // at the first sample
	samples []sample
}

// stepEnded takes a sample if one is due, and returns errEnough after the last. At other times
// a sample would count a part of a step's traffic.
func (w *sampler) stepEnded(ctx context.Context, now sample) (err error) {
	n := len(w.samples)
	switch {
	case w.start.steps == 0:
		if w.start = now; w.o.Link > 0 { // all have the data set, which is not measured
			return w.cluster.LimitLinks(w.o.Link, w.o.Loss/100)
		}
		return nil
	case !warm(now.steps-w.start.steps, now.at.Sub(w.start.at)), n > 0 && now.at.Sub(w.samples[n-1].at) < w.o.Time/parts:
		return nil
	}
	now.cpu, _ = host.Busy(runtime.NumCPU())
	if w.o.Link > 0 {
		if now.links, err = w.cluster.Traffic(); err != nil {
			return err
		}
	}
	w.samples = append(w.samples, now)
	switch n {
	case 0:
		w.before, err = w.cluster.Client().Cluster(ctx)
	case parts:
		err = errEnough
	}
	return err
}

// warm reports whether the warm-up is over.
func warm(steps uint64, took time.Duration) bool {
	return steps >= warmSteps && took >= warmTime || steps >= warmSteps/2 && took >= warmLong
}

// added reads from a job's status whether it uses all-reduce.
func (p *Point) added(status string) {
	if status == "" {
		return
	}
	who, why, _ := strings.Cut(status, ", because ")
	by := ByLeader
	if strings.HasSuffix(who, " workers") {
		by = ByWorkers
	}
	if p.AddedBy != "" && p.AddedBy != by {
		by = ByBoth
	}
	p.AddedBy, p.AddedWhy = by, cmp.Or(why, p.AddedWhy)
}

// costs computes what a step takes besides its computation. cpu is the CPU time of all steps.
func (p *Point) costs(o Options, cpu time.Duration, cores int) {
	computeMS, computing := p.Compute*p.StepMS, min(cores, p.Workers*o.Threads)
	if o.Simulate > 0 {
		computeMS, computing = float64(o.Simulate.Milliseconds()), 0
	}
	p.OverheadMS = max(0, p.StepMS-computeMS)
	p.CPUMS = 1000 * cpu.Seconds() / float64(p.Steps)
	if p.OverheadMS > 0 {
		p.CoreLoad = max(0, p.CPUMS-computeMS*float64(computing)) / (p.OverheadMS * float64(cores))
	}
}

// rate turns samples into images/s.
func (p *Point) rate(samples []sample) {
	var rates []float64
	for i := 1; i < len(samples); i++ {
		a, b := samples[i-1], samples[i]
		rates = append(rates, float64(b.steps-a.steps)*float64(p.Batch)/b.at.Sub(a.at).Seconds())
	}
	slices.Sort(rates)
	p.ImagesPerSec, p.Min, p.Max = rates[len(rates)/2], rates[0], rates[len(rates)-1]
	p.StepMS = 1000 * float64(p.Batch) / p.ImagesPerSec
	p.Steps = int(samples[len(samples)-1].steps - samples[0].steps)
}

// shares compares what workers had done before and after.
func (p *Point) shares(before, after *api.ClusterStatus) {
	earlier := map[string]*api.WorkerStatus{}
	for _, w := range before.GetWorkers() {
		earlier[w.GetId()] = w
	}
	var all, compute, wait float64
	for _, w := range after.GetWorkers() {
		if e := earlier[w.GetId()]; e != nil {
			all += w.GetUpSeconds() - e.GetUpSeconds()
			compute += w.GetComputeSeconds() - e.GetComputeSeconds()
			wait += w.GetWaitSeconds() - e.GetWaitSeconds()
		}
	}
	if all > 0 {
		p.Compute, p.Wait = compute/all, max(0, wait/all) // another leader counts from 0
		p.Communication = max(0, 1-p.Compute-p.Wait)
	}
}

// readLedger reads c(1), c(2) … until the last sample's step is committed. It gives the samples
// the times at which their steps were published, because a status is up to 100 ms late.
func (p *Point) readLedger(ctx context.Context, cl *client.Client, id string, samples []sample) error {
	for {
		for row, err := range cl.Rows(ctx, id, uint64(len(p.chains))) {
			if err != nil {
				return fmt.Errorf("ledger of %s: %w", id, err)
			}
			p.chains = append(p.chains, row.GetChain())
			if len(samples) > 0 && samples[0].rows == row.GetStep()+1 {
				samples[0].at = time.Unix(0, row.DoneUnixNanos())
				samples = samples[1:]
			}
		}
		if len(samples) == 0 {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

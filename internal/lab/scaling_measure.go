package lab

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"convoy/api"
	"convoy/internal/lab/local"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/job"
)

const (
	parts     = 5 // of a measurement; a figure is their median
	warmSteps = 4 // before it
	warmTime  = 2 * time.Second
	warmLong  = 5 * time.Second // after it, half of warmSteps are enough
	patience  = 2 * time.Minute // for a cluster to begin, and for each step besides its traffic
	// linksPatience is how long a warm-up waits at most for the leader to measure the links.
	linksPatience = 2 * time.Minute
	// longPatience replaces patience where nothing is known about the job or the machines.
	longPatience = 10 * time.Minute
)

// progressSample is how far a job was at some time.
type progressSample struct {
	at    time.Time
	steps uint64        // training steps done
	rows  uint64        // the same with evaluations
	cpu   time.Duration // used on this machine
	links map[string]local.Traffic

	measuresLinks bool  // the leader still measures the workers' bandwidth
	shortages     int64 // how often the job has been found with too few workers
}

// sampler takes the samples of one measurement.
type sampler struct {
	o     ScalingOptions
	job   *Job
	local *local.Cluster // nil unless Scaling has started the cluster's processes
	// shortages is the counter of a shortageWatch. It is nil unless others may take the job's workers.
	shortages *atomic.Int64

	start         progressSample     // of the warm-up
	before, after *api.ClusterStatus // at the first sample and at the last
	samples       []progressSample
}

// take follows a job through its warm-up and its measurement, and fills in the figures of p. A step
// may take up to limit.
func (w *sampler) take(ctx context.Context, steps job.Sequence, limit time.Duration, p *ScalingPoint) error {
	var seen uint64 // steps
	p.timings = timings{}
	err := w.job.Follow(ctx, limit, func(ctx context.Context, s *api.JobStatus) error {
		for _, worker := range s.GetTiming().GetWorkers() {
			p.timings[worker.GetWorker()] = worker
		}
		if len(w.samples) > 0 {
			p.added(s.GetSums())
		} else {
			p.AddedBy, p.AddedWhy = "", "" // the measurement may have begun anew
		}
		if s.GetTrainingSteps() <= seen {
			return nil
		}
		seen = s.GetTrainingSteps()
		return w.stepEnded(ctx, progressSample{at: time.Now(), steps: seen, rows: s.GetStep(), measuresLinks: s.GetMeasuresLinks()})
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if w.after, err = w.job.Client.Cluster(ctx); err != nil {
		return err
	}
	first, last := w.samples[0], w.samples[parts]
	rows, err := w.job.AwaitRows(ctx, int(last.rows))
	if err != nil {
		return err
	}
	p.chains = lists.Map(rows, (*api.LedgerRow).GetChain)
	p.rate(w.samples, rows)
	p.count(steps, rows[first.rows:])
	p.shares(w.job.ID, w.before, w.after)
	p.costs(w.o, last.cpu-first.cpu, runtime.NumCPU())
	p.extendSleep(w.o)
	return nil
}

// stepEnded takes a sample if one is due, and returns ErrEnough after the last. At other times
// a sample would count a part of a step's traffic.
func (w *sampler) stepEnded(ctx context.Context, now progressSample) (err error) {
	if w.shortages != nil {
		now.shortages = w.shortages.Load()
	}
	n := len(w.samples)
	switch {
	case w.start.steps == 0 || now.shortages > w.start.shortages: // steps with too few workers must not count
		w.start, w.samples = now, nil
		return nil
	case now.measuresLinks && now.at.Sub(w.start.at) < linksPatience:
		w.samples = nil
		return nil
	case !warm(now.steps-w.start.steps, now.at.Sub(w.start.at)), n > 0 && now.at.Sub(w.samples[n-1].at) < w.o.Time/parts:
		return nil
	}
	if w.local != nil {
		now.cpu, _ = host.Busy(runtime.NumCPU())
	}
	if w.local != nil && w.o.Link > 0 {
		if now.links, err = w.local.Traffic(); err != nil {
			return err
		}
	}
	w.samples = append(w.samples, now)
	switch n {
	case 0:
		w.before, err = w.job.Client.Cluster(ctx)
	case parts:
		err = ErrEnough
	}
	return err
}

// warm reports whether the warm-up is over.
func warm(steps uint64, took time.Duration) bool {
	return steps >= warmSteps && took >= warmTime || steps >= warmSteps/2 && took >= warmLong
}

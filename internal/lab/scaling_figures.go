package lab

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/job"
)

// added reads from a job's status whether it uses all-reduce.
func (p *ScalingPoint) added(status string) {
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
func (p *ScalingPoint) costs(o ScalingOptions, cpu time.Duration, cores int) {
	computeSeconds, computing := p.Compute*p.StepSeconds, min(cores, p.Workers*o.Threads)
	if p.exampleSleep > 0 {
		computeSeconds, computing = float64(p.exampleSleep*p.largestShare*p.ImagesPerSec*p.StepSeconds), 0
	}
	p.OverheadSeconds = max(0, p.StepSeconds-computeSeconds)
	p.CPUSeconds = cpu.Seconds() / float64(p.Steps)
	if p.OverheadSeconds > 0 {
		p.CoreLoad = max(0, p.CPUSeconds-computeSeconds*float64(computing)) / (p.OverheadSeconds * float64(cores))
	}
}

// rate computes the throughput between samples. The ledger's rows give the times, because a status
// is up to 100 ms late. Evaluations are left out: a small data set has one every few steps.
func (p *ScalingPoint) rate(samples []progressSample, rows []*api.LedgerRow) {
	var rates []float64
	var all float64 // examples
	for i := 1; i < len(samples); i++ {
		var examples float64
		var took time.Duration
		for t := samples[i-1].rows; t < samples[i].rows; t++ {
			if row := rows[t]; !row.GetEvaluation() {
				examples += float64(row.GetExamples())
				took += time.Duration(row.DoneUnixNanos() - rows[t-1].DoneUnixNanos())
				p.Steps++
			}
		}
		rates, all = append(rates, examples/took.Seconds()), all+examples
	}
	p.ImagesPerSec, p.Min, p.Max = Median(rates), slices.Min(rates), slices.Max(rates)
	p.StepSeconds = all / float64(p.Steps) / p.ImagesPerSec
}

// count finds out from the measured rows which workers computed, how many in a training step, and how
// much the busiest one did.
func (p *ScalingPoint) count(sequence job.Sequence, rows []*api.LedgerRow) {
	names := map[string]bool{}
	var steps, busy, examples, ofBusiest int
	for _, row := range rows {
		if row.GetEvaluation() {
			continue
		}
		computed := make([]int, len(row.GetWorkers())) // examples
		for _, s := range row.GetShares() {
			computed[s.GetWorker()] += state.ExampleCount(sequence, int(row.GetStep()), int(s.GetLow()), int(s.GetHigh()))
		}
		largest := 0
		for i, n := range computed {
			if n > 0 {
				names[row.GetWorkers()[i]] = true
				busy++
			}
			largest = max(largest, n)
		}
		steps++
		examples += int(row.GetExamples())
		ofBusiest += largest
	}
	p.ComputedBy = slices.Sorted(maps.Keys(names))
	p.Busy = float64(busy) / float64(steps)
	p.largestShare = float64(ofBusiest) / float64(examples)
}

// shares compares what a job's workers had done before and after. It needs ComputedBy.
func (p *ScalingPoint) shares(job string, before, after *api.ClusterStatus) {
	earlier := map[string]*api.WorkerStatus{}
	for _, w := range before.GetWorkers() {
		earlier[w.GetId()] = w
	}
	var all, compute, wait float64
	for _, w := range after.GetWorkers() {
		e := earlier[w.GetId()]
		if e == nil || w.GetJob() != job {
			continue
		}
		elapsed := w.GetUpSeconds() - e.GetUpSeconds()
		all += elapsed
		if !slices.Contains(p.ComputedBy, w.GetId()) {
			wait += elapsed // the leader counts only the waiting of workers with a share
			continue
		}
		compute += w.GetComputeSeconds() - e.GetComputeSeconds()
		wait += w.GetWaitSeconds() - e.GetWaitSeconds()
	}
	if all > 0 {
		p.Compute, p.Wait = compute/all, max(0, wait/all) // another leader counts from 0
		p.Communication = max(0, 1-p.Compute-p.Wait)
	}
}

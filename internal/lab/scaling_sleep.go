package lab

import (
	"fmt"
	"time"

	"convoy/internal/cluster/steptime"
	"convoy/job"
)

// simulated returns the time of simulated computation that the user gave, or 0 if workers compute.
func (o ScalingOptions) simulated() time.Duration {
	if o.Subject != nil {
		return time.Duration(o.Subject.File.SimulateComputeMS) * time.Millisecond
	}
	return o.Simulate
}

// sleepFor returns simulate_compute_ms for a number of workers. Coordinators reject more than
// job.MaxSimulate, so extendSleep adds the rest to the measured steps.
func (o ScalingOptions) sleepFor(workers int) time.Duration {
	return min(o.shareTime(workers), job.MaxSimulate)
}

// shareTime returns the simulated time of the largest share if the workers divide the micro-batches evenly.
//
// In weak mode an example must take equally long in every point. The user's time is for one worker's
// batch, and the largest share exceeds that batch unless the workers divide the micro-batches. In strong
// mode all points have one recipe, so the time stays, and no point can be faster than one worker.
func (o ScalingOptions) shareTime(workers int) time.Duration {
	if o.Mode == Strong {
		return o.simulated()
	}
	units := max(1, o.microBatches(workers)/o.unit())
	exact := o.simulated() * time.Duration(workers*steptime.MaxUnitsPerWorker(units, workers)) / time.Duration(units)
	return (exact + time.Millisecond - 1).Truncate(time.Millisecond)
}

// sleepWarnings names the points whose figures are partly calculated.
func (o ScalingOptions) sleepWarnings() (w []string) {
	for _, n := range o.Workers {
		if full := o.shareTime(n); full > job.MaxSimulate {
			w = append(w, fmt.Sprintf("the busiest of %d workers needs %v a step: it sleeps %v, and the rest is added to the measured time", n, full, job.MaxSimulate))
		}
	}
	return w
}

// extendSleep corrects the figures of a point whose workers slept less than shareTime. The overhead
// stays as measured. That cannot flatter, because a longer sleep would hide more communication.
func (p *ScalingPoint) extendSleep(o ScalingOptions) {
	full := o.shareTime(p.Workers)
	if full <= job.MaxSimulate {
		return
	}
	factor := full.Seconds() / job.MaxSimulate.Seconds()
	missing := float64((factor - 1) * p.exampleSleep * p.largestShare) // seconds for each example of a step
	measured := p.ImagesPerSec
	for _, rate := range []*float64{&p.ImagesPerSec, &p.Min, &p.Max} {
		*rate = 1 / (1 / *rate + missing)
	}
	slowdown := measured / p.ImagesPerSec
	p.StepSeconds *= slowdown
	p.Compute = p.Compute * factor / slowdown
	p.Communication /= slowdown
	p.Wait = max(0, 1-p.Compute-p.Communication)
}

// exampleSleep returns the seconds that one of some workers sleeps for an example, or 0 if they compute.
func (t trial) exampleSleep(workers int) float64 {
	units := steptime.WorkUnitsPerStep(t.Recipe)
	return t.Recipe.Simulated().Seconds() * float64(units) / float64(steptime.MaxUnitsPerWorker(units, workers)*t.Recipe.Batch)
}

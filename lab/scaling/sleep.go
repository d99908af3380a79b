package scaling

import (
	"fmt"
	"time"

	"convoy/cluster/steptime"
	"convoy/job"
)

// simulated returns the time of simulated computation that the user gave, or 0 if workers compute.
func (o Options) simulated() time.Duration {
	if o.Subject != nil {
		return time.Duration(o.Subject.File.SimulateComputeMS) * time.Millisecond
	}
	return o.Simulate
}

// sleepFor returns simulate_compute_ms for a number of workers. That key is the time of the largest
// share if workers.min workers divide the micro-batches evenly.
//
// In weak mode an example must take equally long in every point. The user's time is for one worker's
// batch, and the largest share exceeds that batch unless the workers divide the micro-batches. In strong
// mode all points have one recipe, so the time stays, and no point can be faster than one worker.
func (o Options) sleepFor(workers int) time.Duration {
	if o.Mode == Strong {
		return o.simulated()
	}
	units := max(1, o.microBatches(workers)/o.unit())
	exact := o.simulated() * time.Duration(workers*steptime.LargestShare(units, workers)) / time.Duration(units)
	return (exact + time.Millisecond - 1).Truncate(time.Millisecond)
}

func (o Options) checkSleep() error {
	for _, n := range o.Workers {
		if sleep := o.sleepFor(n); sleep > job.MaxSimulate {
			return fmt.Errorf("the busiest of %d workers would sleep %v a step, and the limit is %v: lower --simulate-compute", n, sleep, job.MaxSimulate)
		}
	}
	return nil
}

// exampleSleep returns the seconds that one of some workers sleeps for an example, or 0 if they compute.
func (t trial) exampleSleep(workers int) float64 {
	units := steptime.Units(t.Recipe)
	return t.Recipe.Simulated().Seconds() * float64(units) / float64(steptime.LargestShare(units, workers)*t.Recipe.Batch)
}

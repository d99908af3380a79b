package compute

import (
	"time"

	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/tree"
)

// simulation is the state of a Computer that sleeps instead of computing.
type simulation struct {
	clock     clock
	evenShare int               // see Simulate
	scheduled int               // micro-batches that take the recipe's time
	releases  map[int][]release // by stage
}

// Simulate sets up the next schedule of a job with simulated computation. The recipe's time is that of
// evenShare micro-batches, so that a smaller share takes less. With 0 it is the time of any plan.
//
// late is how long the caller has just waited for a core. A machine with cores of its own would have
// begun that much earlier, so the sleep is that much shorter.
func (c *Computer) Simulate(evenShare int, late time.Duration) {
	c.simulation.evenShare, c.simulation.clock.late = evenShare, late
}

// simulated replaces Node if the recipe says so. It only sleeps: for the largest
// even share of a full batch, as long as the recipe says, and for other numbers
// of examples in proportion. The gradient is zeros, the loss is 0 and no example is
// correct. This measures what a cluster costs besides the arithmetic.
func (c *Computer) simulated(t int, n tree.Node, grad []float32, final func(from int)) digest.Sums {
	s, r := &c.simulation, c.job.Recipe
	examples := state.ExampleCount(c.job.Sequence, t, n.Low, n.High)
	batches := max(1, c.job.Sequence.Batches(t))
	microBatches := float64(examples*r.MicroBatches) / float64(batches*r.Batch) // full ones, in each batch
	if c.job.Sequence.At(t).Evaluation {
		microBatches = float64(n.High - n.Low) // it takes as long as a batch, whatever its size
	}
	each := time.Duration(float64(r.Simulated()) * microBatches / float64(max(s.scheduled, 1)))
	defer s.clock.start(grad)()
	switch {
	case r.Local() || c.job.Sequence.At(t).Evaluation:
		for k := 0; k < batches && !c.abandoned(); k++ {
			s.clock.sleep(each) // like a layer, it cannot be abandoned
		}
	case r.BFloat16(): // only the last unit's pass makes sums final
		last := each / time.Duration(max(1, (n.High-n.Low)/r.Unit()))
		s.clock.sleep(each - last)
		c.sleepThroughPass(last, examples, final)
	default:
		c.sleepThroughPass(each, examples, final)
	}
	return digest.Sums{Examples: examples}
}

// sleepThroughPass sleeps for a training pass that takes some time. It calls final, unless that is
// nil, when a real pass would.
func (c *Computer) sleepThroughPass(takes time.Duration, examples int, final func(from int)) {
	var slept time.Duration
	if final != nil {
		for _, r := range c.releases() {
			at := time.Duration(r.share * float64(takes))
			c.simulation.clock.sleep(at - slept)
			if c.abandoned() {
				return
			}
			slept = at
			final(c.form.Final(r.first, examples))
		}
	}
	c.simulation.clock.sleep(takes - slept)
}

// releases returns those of the current stage's network.
func (c *Computer) releases() []release {
	s, net := &c.simulation, c.net
	if c.stages != nil {
		net = c.stages[c.stage].net
	}
	if s.releases == nil {
		s.releases = map[int][]release{}
	}
	if _, known := s.releases[c.stage]; !known {
		s.releases[c.stage] = releasesOf(net)
	}
	return s.releases[c.stage]
}

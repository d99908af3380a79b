package compute

import (
	"time"

	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
)

// simulatedComputeState is the state of a Computer that sleeps instead of computing.
type simulatedComputeState struct {
	clock simulatedClock
	// evenShareMicroBatches is how many micro-batches each worker computes if a
	// step is divided evenly, or 0 if that is unknown.
	evenShareMicroBatches int
	// microBatchesInNominalStep is the number of micro-batches for which the
	// Computer sleeps exactly the job's simulated step time.
	microBatchesInNominalStep int
	// readyPointsByStage caches, for each training stage, the moments of a
	// simulated backward pass at which more of the gradient becomes final.
	readyPointsByStage map[int][]gradientReadyPoint
}

// SetSimulatedTiming sets the timing of the next scheduled step for a job with simulated
// computation. Computing evenShareMicroBatches micro-batches takes the step
// time that the job's recipe specifies, and fewer micro-batches take
// proportionally less. If evenShareMicroBatches is 0, the scheduled
// micro-batches take that time, however many they are.
//
// cpuWait is how long the caller has just waited for a core. A host with
// dedicated cores would have started that much earlier, so the sleep is that
// much shorter.
func (c *Computer) SetSimulatedTiming(evenShareMicroBatches int, cpuWait time.Duration) {
	c.simulation.evenShareMicroBatches, c.simulation.clock.startLagToMakeUp = evenShareMicroBatches, cpuWait
}

// simulateBlock replaces ComputeBlock if the job simulates its computation. It only sleeps, in proportion to
// the block's number of examples. The recipe gives the time for one worker's even share of a full batch.
// The gradient and the loss are zero, and no example counts as correct. Such a job measures the cluster's
// overhead apart from the arithmetic.
func (c *Computer) simulateBlock(t int, block tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	s, r := &c.simulation, c.job.Recipe
	examples := state.ExampleCount(c.job.StepSequence, t, block.Low, block.High)
	batches := max(1, c.job.StepSequence.Batches(t))
	// the examples to simulate, averaged over the step's batches and
	// counted in full micro-batches
	microBatches := float64(examples*r.MicroBatches) / float64(batches*r.Batch)
	if c.job.StepSequence.At(t).Evaluation {
		microBatches = float64(block.High - block.Low) // a simulated evaluation takes as long as a training batch, whatever its size
	}
	batchTime := time.Duration(float64(r.Simulated()) * microBatches / float64(max(s.microBatchesInNominalStep, 1)))
	defer s.clock.startComputation(grad)()
	switch {
	case r.Local() || c.job.StepSequence.At(t).Evaluation:
		for k := 0; k < batches && !c.isCancelled(); k++ {
			// cancellation is checked only between sleeps, as a real computation
			// checks it only between layers
			s.clock.sleep(batchTime)
		}
	case r.BFloat16(): // with bfloat16, the gradient becomes final only during the block's last micro-batches
		last := batchTime / time.Duration(max(1, (block.High-block.Low)/r.Unit()))
		s.clock.sleep(batchTime - last)
		c.simulateTrainingPass(last, examples, onFinal)
	default:
		c.simulateTrainingPass(batchTime, examples, onFinal)
	}
	return digest.Sums{Examples: examples}
}

// simulateTrainingPass sleeps for passTime, in place of a forward and a backward pass. If onFinal is not nil,
// it is called at the moments when a real backward pass would have finished more of the gradient.
func (c *Computer) simulateTrainingPass(passTime time.Duration, exampleCount int, onFinal func(from int)) {
	var slept time.Duration
	if onFinal != nil {
		for _, r := range c.gradientReadyPointsOfStage() {
			at := time.Duration(r.timeFraction * float64(passTime))
			c.simulation.clock.sleep(at - slept)
			if c.isCancelled() {
				return
			}
			slept = at
			onFinal(c.gradientLayout.Final(r.gradientFinalFromOffset, exampleCount))
		}
	}
	c.simulation.clock.sleep(passTime - slept)
}

// gradientReadyPointsOfStage returns the moments of a training pass at which parts of the gradient become final, for
// the network of the current training stage. It caches the result.
func (c *Computer) gradientReadyPointsOfStage() []gradientReadyPoint {
	s, net := &c.simulation, c.net
	if c.stages != nil {
		net = c.stages[c.stageIndex].net
	}
	if s.readyPointsByStage == nil {
		s.readyPointsByStage = map[int][]gradientReadyPoint{}
	}
	if _, known := s.readyPointsByStage[c.stageIndex]; !known {
		s.readyPointsByStage[c.stageIndex] = gradientReadyPointsOf(net)
	}
	return s.readyPointsByStage[c.stageIndex]
}

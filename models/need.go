package models

import (
	"fmt"

	"convoy/internal/host"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

// Need is the memory that a process needs in all while it runs a job, in bytes.
type Need struct {
	Coordinator int64
	Worker      int64 // the minimum; with more memory it computes more at once, see Widest
}

// ProcessBytes is what a coordinator or worker needs without a job. Need includes it.
const ProcessBytes = 48 << 20

const floatBytes = 4

// NeedOf estimates what a recipe needs: about what the processes hold when memory is
// short.
func NeedOf(r job.Recipe) (Need, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return Need{}, err
	}
	state := stateBytes(net, r)
	return Need{
		// The state, a copy that is being written to disk, and part of the next copy. A
		// gradient that arrives, one that is applied, and one that is kept for others.
		Coordinator: ProcessBytes + state*9/4 + 3*gradientBytes(net, r, r.Batch),
		Worker:      workerBytes(net, r, r.Unit()),
	}, nil
}

// Widest returns how many micro-batches a worker with so much memory computes at once. It
// is never less than the recipe's unit.
func Widest(net *nn.Net, r job.Recipe, memory int64) int {
	width := max(1, r.MicroBatches)
	for width > r.Unit() && workerBytes(net, r, width) > memory {
		width /= 2
	}
	return width
}

// FitsCopy reports whether a worker that computes a number of micro-batches at once has memory
// left for a copy of the state.
func FitsCopy(net *nn.Net, r job.Recipe, microBatches int, memory int64) bool {
	return workerBytes(net, r, microBatches)+stateBytes(net, r) <= memory
}

// workerBytes is what a worker needs to compute a number of micro-batches at once.
func workerBytes(net *nn.Net, r job.Recipe, microBatches int) int64 {
	if r.Simulated() > 0 {
		return ProcessBytes + stateBytes(net, r) + 2*gradientBytes(net, r, r.Batch)
	}
	examples := max(1, r.Batch*microBatches/max(1, r.MicroBatches))
	m := net.Memory(examples, microBatches)
	m.Gradient = int(gradientBytes(net, r, examples))
	slots := stateBytes(net, r) - int64(m.Parameters)
	// A fifth more covers the threads' work space, the examples, and garbage.
	return ProcessBytes + (slots+gradientBytes(net, r, r.Batch)+int64(m.Total()))/5*6
}

func stateBytes(net *nn.Net, r job.Recipe) int64 {
	return int64(floatBytes * net.NumParams() * (1 + len(optim.RuleOf(r.Optimizer).Slots())))
}

func gradientBytes(net *nn.Net, r job.Recipe, examples int) int64 {
	return int64(floatBytes * r.Form(net.Layout()).Len(examples))
}

// Together is what one process needs for a coordinator and its workers.
func (n Need) Together(workers int) int64 {
	return n.Coordinator + int64(workers)*(n.Worker-ProcessBytes)
}

// Share is the memory for each of the workers in a process that is also the
// coordinator.
func (n Need) Share(memory int64, workers int) int64 {
	return (memory-n.Coordinator)/int64(workers) + ProcessBytes
}

// Fits returns an error with the figures and the remedies if a process, called who, has too
// little memory for a job. A memory of 0 is unknown.
func Fits(who string, need, memory int64) error {
	if memory == 0 || need <= memory {
		return nil
	}
	return fmt.Errorf("the job needs about %s of memory on %s, which has %s: take a smaller model, batch or input.resize, or give the process more (its container's limit, GOMEMLIMIT, or a larger machine)",
		host.Bytes(need), who, host.Bytes(memory))
}

// Package state keeps the state of one job: parameters and optimizer slots, the gradients
// that have arrived for the next steps, and the rows that are not committed. Replicas and
// workers use the same code, because both follow the same stream.
//
// A gradient is buffered until all of it has arrived, and compared with its digest before it
// is applied. So a damaged gradient, or one from another run, never changes the visible
// parameters. A Keeper belongs to one goroutine. It knows no clock, network or disk.
//
// The buffer costs a worker the memory of one gradient. In an all-reduce, parts.go joins the
// owners' chunks in it. A worker that waits for the network begins the update early, but saves the
// old values until the row confirms the gradient. "Ahead" in the name of a file or type means such
// an update; loading data early is called prefetching.
//
// If a state differs from the leader's, the Keeper notices with the next row, and the state is
// fetched again.
package state

import (
	"cmp"

	"convoy/cluster/bus"
	"convoy/digest"
	"convoy/job"
	"convoy/optim"
)

// Job is what all processes of a job must agree on.
type Job struct {
	ID       string
	Recipe   job.Recipe
	Hash     digest.Sum // R
	Sequence job.Sequence
	Rule     optim.Rule // the optimizer's update rule; with local steps, the outer optimizer's
}

// NewJob derives a job from its recipe.
func NewJob(id string, r job.Recipe) *Job {
	return &Job{ID: id, Recipe: r, Hash: r.Hash(), Sequence: r.Sequence(), Rule: optim.RuleFor(r)}
}

// update describes step t to the optimizer.
func (j *Job) update(t int, lr, clip float32) optim.Step {
	s := j.Sequence
	at := optim.Step{Before: s.BatchesBefore(t), Steps: s.BatchesBefore(s.Len()), Missed: j.Recipe.Schedule.Start.Missed, LR: lr, Clip: clip}
	at.BatchNormMomentum = j.Recipe.Optimizer.BatchNormMomentum
	if len(j.Recipe.Stages) > 0 {
		before, count := j.Recipe.BatchesOf(j.Recipe.StageAt(t))
		at.Before, at.Steps, at.Missed = at.Before-before, count, 0
	}
	if j.Recipe.Local() {
		at.Round = s.Batches(t)
	}
	return at
}

// ChunkFloats is the default size of a chunk on the wire: 512 kB, well below the payload
// limit of NATS.
const ChunkFloats = 128 << 10

// ChunkFloatsOn returns the size of a chunk on a carrier. wanted is 0 for the default. Inside a process
// that is the whole vector: the receiver then shares its memory, while one thread would have to copy chunks.
func ChunkFloatsOn(c bus.Transport, wanted int) int {
	if _, local := c.(*bus.Local); local && wanted == 0 {
		return wholeVector
	}
	return bus.FitChunk(c, cmp.Or(wanted, ChunkFloats))
}

const wholeVector = 1 << 30

// DirectChunkFloats returns the size of a chunk on the direct connections of an all-reduce, given
// that on the carrier.
func DirectChunkFloats(size int) int {
	if size == wholeVector {
		return ChunkFloats
	}
	return size
}

// ChunkCount is the number of chunks for n floats, with at most size floats in each.
func ChunkCount(n, size int) int { return (n + size - 1) / size }

// ChunkRange returns the range of chunk i of count over n floats. A message says the count, so
// each sender can choose its own size.
func ChunkRange(n, count, i int) (low, high int) { return Begin(n, count, i), Begin(n, count, i+1) }

// Begin is where chunk i begins.
func Begin(n, count, i int) int { return i * n / count }

package state

import (
	"cmp"

	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/job"
	"convoy/optim"
)

// Job is the definition of a training job on which all replicas and workers
// must agree. It is not modified after it has been created.
type Job struct {
	ID     string
	Recipe job.Recipe
	// RecipeHash is the digest of the job's recipe, which is all settings that
	// determine the model. Gradient messages carry it, so that messages of
	// other jobs are rejected.
	RecipeHash   digest.Sum
	StepSequence job.Sequence
	// UpdateRule is the optimizer's update rule. In local SGD, it is the rule of the
	// outer optimizer.
	UpdateRule optim.Rule
}

// NewJob returns the definition of the job with the given ID and recipe (the
// settings that determine its model).
func NewJob(id string, r job.Recipe) *Job {
	return &Job{ID: id, Recipe: r, RecipeHash: r.Hash(), StepSequence: r.Sequence(), UpdateRule: optim.RuleFor(r)}
}

// optimizerInputsForStep returns the optimizer's inputs for step t: the learning rate,
// the clip factor, and the step's position within the job or its training
// stage.
func (j *Job) optimizerInputsForStep(t int, lr, clip float32) optim.Step {
	s := j.StepSequence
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

// DefaultChunkFloats is the default number of gradient floats in one message. That is
// 512 kB, well below the payload limit of NATS.
const DefaultChunkFloats = 128 << 10

// ChunkFloatsForTransport returns the number of gradient floats to send in one message on
// the given transport. configuredFloats is the user's setting, or 0 for the
// default. Within one process the default is the whole gradient: the receiver
// then shares the sender's memory, whereas one thread would have to copy
// smaller chunks.
func ChunkFloatsForTransport(transport bus.Transport, configuredFloats int) int {
	if _, local := transport.(*bus.InProcessTransport); local && configuredFloats == 0 {
		return unlimitedChunkFloats
	}
	return bus.FloatsPerChunk(transport, cmp.Or(configuredFloats, DefaultChunkFloats))
}

const unlimitedChunkFloats = 1 << 30

// ChunkFloatsForAllReduce returns the number of gradient floats in one message on the
// direct TCP connections of an all-reduce. It equals the chunk size on the bus,
// unless the in-process bus has no limit; then it is the default size.
func ChunkFloatsForAllReduce(busChunkFloats int) int {
	if busChunkFloats == unlimitedChunkFloats {
		return DefaultChunkFloats
	}
	return busChunkFloats
}

// ChunkCount returns the number of chunks that floatCount floats need, with at
// most floatsPerChunk floats in each chunk.
func ChunkCount(floatCount, floatsPerChunk int) int {
	return (floatCount + floatsPerChunk - 1) / floatsPerChunk
}

// ChunkRange returns the elements [low, high) of one chunk of a vector that is
// divided evenly into chunkCount chunks. Each message states the number of
// chunks, so each sender can choose its own chunk size.
func ChunkRange(floatCount, chunkCount, chunkIndex int) (low, high int) {
	return ChunkStart(floatCount, chunkCount, chunkIndex), ChunkStart(floatCount, chunkCount, chunkIndex+1)
}

// ChunkStart returns the offset of a chunk's first element in a vector that is
// divided evenly into chunkCount chunks.
func ChunkStart(floatCount, chunkCount, chunkIndex int) int {
	return chunkIndex * floatCount / chunkCount
}

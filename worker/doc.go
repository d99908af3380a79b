// Package worker computes gradients in data-parallel training: it follows the plan
// of the leader, computes its micro-batches with the current state, and applies the
// gradients that come back.
//
// It owns the worker's side of the protocol as a pure machine (machine.go), and the shell
// that carries out what the machine decides (worker.go). Package compute does the
// arithmetic. It knows no Raft. Adding a worker, removing it or stopping it at any moment
// only changes how long a step takes.
//
// # A job
//
// join.go opens the data set and gets the state. extraction.go computes a share of the teacher's
// pass and of the frozen layers' features. results.go sends each chunk of a partial as soon as it
// is final. Chunk 0 comes last, with loss and counts.
//
// In an all-reduce, exchange.go sends each chunk to its owner, and factors to all processes.
// adder.go is the owner's part, and relay.go the relay's.
//
// # Data sets
//
// data.go chooses how examples arrive. Every route gives the same bytes.
//
//   - If images average 4 KiB or more, package stream fetches single examples. For a set that is
//     read in place, it reads large images there.
//   - If images are smaller, or the coordinators cannot stream, the worker fetches whole shards,
//     from the set's place if it has one.
//   - The workers in the process of `train` share one copy, and read the run's store or the place
//     themselves.
//   - Each process generates the built-in set.
//
// # Faults
//
//   - A worker keeps its partials until the next gradient arrives, so it can send them to a new
//     leader. If it already has the gradient that this leader lacks, it offers that (follow.go).
//   - gate.go keeps a worker out if it is connected to another cluster's NATS, cannot reach the
//     leader, or has another worker's name. `cluster status` shows the reason.
//   - If the bus or the leader refuses its messages for good, the worker leaves with the cause
//     (refusals.go).
//   - If a computation panics, the worker discards that job (panics.go).
//   - If its share needs too much memory, the worker computes it in pieces that fit.
//   - If neither the worker nor the coordinators can read a set's place, the job waits and says
//     why. `train` saves the step and ends.
package worker

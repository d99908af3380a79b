// Package worker implements a worker of synchronous data-parallel training. A worker follows the plan of
// the leading coordinator, computes the gradients of its micro-batches, and applies the averaged gradient
// of each step to its own copy of the training state. Adding, removing or stopping a worker at any moment
// changes only how long a step takes, never the model. The package does not use Raft.
//
// # Main types
//
//   - Machine (machine.go) is the worker's side of the protocol, as a pure state machine: Machine.Step
//     takes an event and returns actions. events.go lists both. Begin reading there.
//   - Worker (worker.go) is the driver. Its event loop feeds the Machine and executes the actions
//     (actions.go). Package internal/cluster/compute does the arithmetic.
//   - MessageGate (gate.go) filters all messages, so that a worker talks only to its own cluster.
//
// # Terms
//
// State t is the parameters and optimizer slots before step t. A block is an aligned range of
// micro-batches, and a partial gradient is the sum over one block. Vectors travel in chunks, one for each
// message. The leader publishes a ledger row for each step. The row has the digest of the step's gradient,
// and the chain hash, which is a running hash of all earlier gradients and so identifies state t. A plan is
// the leader's assignment of micro-batches to the workers. A chunk's owner is the worker that sums that
// chunk in an all-reduce.
//
// # A job
//
//  1. A plan names the job. The worker loads its dataset and network (loaded_job.go), and fetches the
//     current state from a replica (join.go, fetch.go).
//  2. If the job has a teacher or frozen layers, the workers first divide the computation of those outputs
//     among themselves (extraction.go).
//  3. In each step the worker computes its blocks (compute.go). It sends each chunk of a partial gradient
//     as soon as the backward pass has finished that chunk (results.go). Chunk 0 comes last, with the loss.
//  4. Either the leader sums the partial gradients, or the workers all-reduce them. In an all-reduce, a
//     worker sends each chunk to the chunk's owner (allreduce.go), which sums it (reducer.go) and
//     broadcasts the mean (allgather.go). Factors, the inputs and output gradients of large fully connected
//     layers, are not summed but sent to all processes.
//  5. When the complete gradient and its ledger row have arrived, the worker applies it (catchup.go).
//
// # When the leader dies
//
// The worker keeps its state, and finishes the blocks that it is computing. It keeps all results of step t
// until it has applied gradient t. Its heartbeats continue, so the next leader finds it. After
// leaderSilenceTimeout without a plan or a leader heartbeat, it also asks the coordinators who leads
// (discovery.go).
//
// The new leader sends a plan with a higher Raft term, and from then on the worker rejects the plans and
// heartbeats of the old term (Machine.handlePlan). That plan also makes the worker send its stored results
// again, unless the worker is behind the plan's first step (Machine.sendResults). The worker computes only
// the blocks that it does not have yet.
//
// Independently of the plan, the worker compares its step with the step in each leader heartbeat
// (Machine.handleLeaderHeartbeat):
//
//   - At the same step, the worker compares the chain hashes. If they differ, it replaces its state with a
//     replica's.
//   - One step ahead, the worker has applied a gradient that the new leader never received. It sends that
//     gradient to the leader, but only while it is not computing, and at most once per
//     minLastGradientSendInterval (Machine.sendLastGradientToLeader). Meanwhile the other workers may
//     compute the step again, with the same result.
//   - Further ahead, or without that gradient, the worker replaces its state with a replica's once it is
//     not computing.
//   - Behind the leader, the worker fetches the missing gradient, or a snapshot if it is several steps
//     behind (Machine.catchUpIfBehind).
//
// # When another worker dies in mid-step
//
// Workers do not watch each other. The step stays incomplete, so no process applies anything, until the
// leader's failure detector (package ps/protocol) notices the missing heartbeats. The leader then sends a
// new plan, which divides all micro-batches and chunks again among the remaining workers, so this worker's
// share can move too. In a round of local SGD, the plan normally moves only the dead worker's
// micro-batches. Each worker keeps its finished results, and computes only the micro-batches that are new
// to it (stepResults.blocksToCompute).
//
// An all-reduce restarts under the new plan (Machine.restartAllReduceIfStale). The chunk owners discard
// their unfinished sums and reject chunks of the old plan, and the workers scatter their stored partial
// gradients again. Workers and followers keep the reduced chunks that have already arrived, because every
// plan sums in the same fixed tree and so gives the same bits, and the ledger row verifies the complete
// gradient. The leader discards its reduced chunks, because it makes that row, and must make it from the
// results that it has accepted.
//
// If the dead worker's last chunk reached the leader but not this worker, the step ends without a restart,
// and this worker fetches the gradient from a replica (Machine.catchUpIfBehind).
//
// # When a gradient or a chunk arrives twice
//
// Retransmissions and new leaders repeat messages, but each update is applied exactly once:
//
//   - In an all-reduce, an owner has one slot for each chunk of each input, and rejects a second copy
//     (chunkReducer.addChunk). So no partial gradient is summed twice.
//   - Chunks of the averaged gradient are copied to their offsets in a buffer, never added. A repeated
//     chunk does not change the buffered floats.
//   - state.TrainState applies gradient t only to state t, and advances to t+1 in the same call. After
//     that it rejects every chunk and row of step t. It cannot skip a step either, so a lost gradient must
//     be fetched. The comment of package internal/cluster/state has the details.
//
// # Other faults
//
//   - The MessageGate keeps a worker out if it is connected to another cluster's NATS, cannot reach the
//     leader, or has another worker's name. `cluster status` shows the reason.
//   - If the bus keeps rejecting the worker's messages, or the worker keeps rejecting a gradient that a
//     replica has confirmed, the worker exits with the cause (rejections.go).
//   - If a computation panics, the worker discards the job and joins it again (panics.go).
//   - If the worker's share of a batch needs too much memory, the worker computes it in smaller blocks.
//   - If neither the worker nor the coordinators can read a dataset's location, the job waits and reports
//     why. `train` saves the step and ends.
//
// # Datasets
//
// data.go chooses how examples reach the worker. Every route gives the same bytes. A dataset's location is
// a shared folder or S3 prefix from which the cluster reads it in place.
//
//   - If images average 4 KiB or more, package stream fetches single examples. If the dataset has a
//     location, package stream reads large images from there.
//   - If images are smaller, or the coordinators cannot stream, the worker fetches complete shards, from
//     the dataset's location if it has one.
//   - The workers in the process of `train` share one copy, and read the run's store or the location
//     themselves.
//   - Each process generates the built-in dataset.
//
// # Tests
//
// Besides this package's tests, a simulation runs the Machine under random faults, and test/stories runs
// real workers:
//
//	go test ./ps/protocol -run 'TestSimulated|TestMutations'
//	go test ./test/stories
package worker

// Package protocol decides what a replica does for a job: follow its leader, or lead
// synchronous SGD step by step.
//
// A Machine is a pure state machine: Step takes an event and returns actions. It knows no
// clock, goroutine, network or disk, and Raft only as a log to which it proposes entries.
// Package ps is the shell that carries the actions out. This is the form of etcd's raft
// core (go.etcd.io/raft, doc.go).
//
// A machine that leads has a leader, which owns the order of each step: adopt the most
// advanced state, collect results, publish the gradient by the receipt rule, apply it,
// propose the steps that a quorum (a majority of the voters) holds. Its parts own the rest,
// each with its state, and none knows the leader:
//
//   - scheduler: which worker computes which micro-batches. It owns the plan, the workers'
//     speeds and their progress with the step, and finds stragglers and lost results.
//   - selection.Selector: which workers compute, and which are spares. roles.go connects it with
//     the scheduler, and spares.go reports its reasons.
//   - prober: when the bandwidths of the links are measured. bursts.go sends the probes, and
//     links.go has the results. profiles.go keeps speeds and bandwidths for the allocator.
//   - reach: which workers lack direct connections.
//   - liveness: the failure detector. It decides whether a silent worker is gone,
//     or its messages wait in a queue.
//   - owners: whether the leader sums the partials, or the workers all-reduce them.
//     allreduce.go leads the steps that use all-reduce, and groups.go divides a large one.
//   - crosscheck: nodes that more than one worker computes. It owns audits, speculative
//     execution of stragglers' blocks, and the search for the worker that computes wrongly.
//   - collection: the results of one step, and their sum in the tree over its micro-batches.
//   - fanout: the broadcast of gradients to replicas and workers, at the speed of the slowest.
//   - receipts: the replicas' acknowledgements, which show how many gradients a quorum holds.
//   - stopwatch: where the time of the last steps went.
//   - proposals: the next entry for Raft's log.
//
// To change how blocks are scheduled, read scheduler.go, progress.go and speeds.go. Package
// division has the arithmetic. rounds.go has the special cases of local SGD, where a step
// can take minutes.
//
// A replica has one machine for each active job, and one Dispatcher, which gives each worker to
// one of them.
//
// A whole cluster can run in one goroutine from one seed: see the README. Each rule of the
// protocol can be switched off there (rules.go), and the tests then have to fail.
//
// # A step
//
// The leader proposes JobStart when a majority has computed the same state 0. collect.go then sums
// each step's partials, and leader.mayPublish is the receipt rule. Finished chunks are sent while
// workers still compute (early_send.go). A worker that computed the whole sum gets only the row
// (alone.go). proposals.go proposes up to 64 steps at a time, and workclock.go measures their
// times. A new leader begins with adopt.go.
//
// # All-reduce
//
// The plan has an Exchange: the nodes that make up the sum, which the wire format calls its
// sources, and an owner for each chunk. The leader gets only a digest of each partial, which is
// enough for scheduling and for comparing results. Under a new plan the exchange begins again, from
// the partials that workers keep.
//
// In a large all-reduce, a relay sums one owner's chunks within a group, and passes the means back.
// Each worker gets only its part of that layout (ps/wire/routes.go).
//
// # Slow workers
//
//   - A worker with a slow link gets less work, or becomes a spare.
//   - scheduler.retune reduces a slow worker's share to match its measured throughput.
//   - leader.speculate gives a straggler's block to an idle worker too. The first result wins.
//   - On a saturated link, a worker is not timed out while its chunks still arrive, and timeouts
//     grow with the measured delay.
//
// # Lost messages
//
//   - Machine.take refuses a message that is malformed, old or for another process. The metrics
//     count the reasons.
//   - scheduler.retransmit asks for a missing partial once its worker has nothing to compute. The
//     worker sends it again if a probe that followed its chunks proves the loss.
//   - Machine.repairIfBehind fetches a lost gradient, or the state, over gRPC. A replica that
//     receives nothing from NATS follows and acknowledges over gRPC (repair.go).
//   - If a connection between workers breaks, leader.retryIfStalled repeats the exchange. If that
//     fails, the leader sums the gradients itself.
//   - A worker that accepts no connections dials the owners, and owns no chunks (reach.go).
//
// # Failed workers
//
//   - scheduler.replan gives a silent worker's blocks to the others, and leader.rearrange its
//     chunks.
//   - If a worker joins or leaves during a round, the others keep their blocks.
//   - If two workers disagree about a block, a third decides, and the outvoted one is quarantined.
//     Without that decision the job ends as suspect.
//   - If a computation panics, watch.go fails the job once every worker has tried it.
//   - losses.go counts the workers that are lost in succession at one step, and fails a job that
//     keeps killing them.
package protocol

// Package protocol decides what a replica of the parameter server does for a
// training job: follow the Raft leader, or lead synchronous SGD step by step.
//
// The package consists of pure state machines, like the core of etcd's Raft
// library (go.etcd.io/raft). [Machine.Step] takes an event and returns actions.
// It uses no clock, goroutine, network or disk, and knows Raft only as a log to
// which it proposes entries. Package ps is the driver that carries out the
// actions. So a whole cluster can be simulated in one goroutine from one seed.
//
// # Where to begin
//
// README.md shows one step and one fail-over as sequence diagrams, and explains
// the simulation that `go test ./ps/protocol` runs. Then read machine.go,
// leader.go and follower.go. The main types are:
//
//   - [Machine]: one job on one replica. It holds the job's training state.
//   - leader: the part of a Machine that exists while its replica leads.
//   - [Dispatcher]: one for each replica. It assigns each worker to one job, and
//     owns the machines' health records (package health).
//   - [BootstrapDecider]: decides how a replica with an empty Raft log joins its cluster.
//
// A block is an aligned range of a step's micro-batches, and a partial gradient
// is the gradient of one block. A step's ledger row has the digest of its
// gradient, its loss and its workers. The chain hash is the running hash of all
// gradient digests, and so identifies a training state.
//
// # Protobuf names
//
// The messages of package api have other names than the code's terms:
//
//   - Hello: a worker heartbeat.
//   - Head: a leader heartbeat.
//   - Partial: one chunk of a worker's result, or its digest in an all-reduce.
//   - Part: a reduced chunk, or gradient factors, broadcast in an all-reduce.
//   - Want: the leader's request for a block, either lost or a redundant copy.
//   - Gauge: a message of a bandwidth probe.
//   - Held: the gRPC call that returns a replica's status.
//   - Answers: the per-example predictions of an evaluation.
//   - Exchange: the all-reduce layout.
//   - Share: a contribution, which is one block and the worker that computes it.
//   - reserve: standby. A standby worker is a spare that holds no training state.
//   - node: a block.
//
// # The components of the leader
//
// The leader owns the order of a step, and its components decide the rest. No
// component has a field that points to the leader or to the Machine, and no two
// point to each other. Components do share the Machine's outbox, members and
// workers, and three narrow callbacks reach the Machine:
// scheduler.gradientLayouts and bandwidthProbeRunner.currentStep read its training
// state, and bandwidthProbeRunner.dialDirectPeers updates its direct connections.
//
//   - stateRecovery finds the most advanced training state after an election.
//   - scheduler decides which worker computes which micro-batches. It owns a
//     selection.WorkerSelector, which chooses the spare workers, a bandwidthProber, and
//     a connectivityTracker, which finds workers that lack direct connections. Package
//     division has the arithmetic of plans.
//   - livenessTracker is the failure detector for workers.
//   - stepResults collects one step's partial gradients, and sums them in a fixed order.
//   - reductionPlanner decides whether the leader or an all-reduce sums the gradients.
//   - redundantWork has several workers compute the same block, for audits and stragglers.
//   - gradientBroadcast sends gradients to replicas and workers, with flow control.
//   - replicaAcks tracks how many gradients a quorum holds.
//   - logProposer chooses the next entry for the Raft log.
//   - stepProfiler and stepWorkStopwatch measure the steps, and decide nothing.
//
// Tests can switch off each rule of the protocol (mutations.go), and the
// simulation must then fail.
//
// # A step
//
// The leader starts a job once a quorum has computed the same initial state.
// leader.handlePartial then collects each step's partial gradients, and
// leader.reduceResults sums them. leader.mayPublish enforces the quorum-ack
// rule: gradient t is published only after a quorum holds gradient t-1 in
// memory. Raft commits the steps afterwards, in batches, while training
// continues. Publication stops if the commits lag by 64 steps or by a second.
//
// Finished chunks of a gradient are broadcast while workers still compute the
// rest (early_send.go). A worker that has computed a whole step gets only the
// ledger row (single_worker.go). In local SGD, a step can take minutes (rounds.go).
//
// # All-reduce
//
// For large gradients the plan includes an all-reduce layout (api.Exchange). It
// lists the partial gradients to sum, which it calls sources, and the worker
// that owns each chunk. The leader gets only a digest of each partial gradient
// (allreduce.go). Under a new plan the all-reduce begins again, from the
// partial gradients that the workers keep. With many workers it is
// hierarchical: a relay sums one owner's chunks within a group, and passes the
// result back (groups.go).
//
// # When a worker dies
//
//   - livenessTracker.isFailed notices the missing heartbeats, once the network
//     is idle or the worker has missed a whole step. leader.replan then divides
//     all micro-batches and all-reduce chunks again among the remaining
//     workers, whose own shares can move too. Any worker computes the same
//     bits, so the step's result does not change.
//   - In a round of local SGD, the other workers keep their shares instead, and
//     divide only the dead worker's micro-batches (scheduler.repairRoundPlan).
//   - If two workers disagree about a block, a third decides, and the outvoted
//     worker is quarantined. Without a decision the job ends as suspect.
//   - A machine whose workers keep dying is backed off, and the Dispatcher gives it
//     no job (availability.go).
//   - A job fails if every worker panics at the same step (crash_loops.go), or if
//     it kills the workers of every machine at that step (crash_loop_deaths.go).
//
// # When the leader dies
//
// Raft elects another replica, whose Machine gets the event [BecameLeader].
// leader.recoverState fetches the most advanced training state from a quorum.
// The new leader then sends its own plan, which makes the workers resend their
// partial gradients. An idle worker that has applied the old leader's last
// gradient offers that gradient, which also completes the step. Every replica
// keeps the ledger rows of uncommitted steps, so the new leader can propose
// them.
//
// At most one step is repeated, provided that the quorum that responds has kept
// its memory, and overlaps the quorum that acknowledged the gradients.
// Otherwise the job continues from the most advanced state that is left, at
// worst from a checkpoint.
//
// # Duplicate and lost messages
//
//   - leader.validatePartial rejects a partial gradient of another step or
//     training state, and stepResults.addChunk drops one that arrives twice. If
//     accepted blocks overlap, stepResults.sumSubtree adds only the largest.
//   - A state.TrainState applies only the gradient of its own next step, so a
//     published gradient that arrives twice is applied once.
//   - scheduler.requestLostResults asks an idle worker for its missing results.
//   - Machine.catchUpIfBehind fetches a lost gradient, or the whole state, over gRPC.
//     A follower that is cut off from NATS also acknowledges over gRPC.
//   - If a connection between workers breaks, leader.retryAllReduceIfStalled repeats the
//     all-reduce. If that fails too, the leader sums the gradients itself.
//   - A worker that accepts no connections dials the others, and owns no chunks.
//
// # Slow workers
//
//   - A worker with a slow link gets less work, or becomes a spare.
//   - scheduler.rebalance reduces a slow worker's share to match its throughput.
//   - leader.speculateOnStragglers gives a straggler's block to an idle worker too.
//     The first result wins.
//   - A worker that responds but makes no progress is replaced (hangs.go).
//   - A worker that a job gives nothing to compute goes to another job (unused_workers.go).
//   - A worker that is idle because it was slow is tried again, within a budget (slow_worker_retry.go).
//   - On a saturated link, a worker does not time out while chunks still arrive,
//     and all timeouts grow with the measured queueing delay.
package protocol

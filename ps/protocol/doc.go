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
//   - sizing: how many workers help. The scheduler keeps the others in reserve (reserve.go),
//     where they usually have no state (standby.go).
//   - team: which unequal workers would make the steps longer, by an estimate and by the
//     measured steps (probation.go). They stand by too.
//   - links: each worker's bandwidth. survey decides when a gauge measures it.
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
package protocol

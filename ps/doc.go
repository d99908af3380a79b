// Package ps is a replica of the parameter server. It keeps the state of each active job. If
// Raft elects it, it shares the workers among these jobs and leads their distributed,
// data-parallel training (synchronous SGD).
//
// Package protocol decides what a replica does for each job. Package control holds the jobs'
// phases and heads, which Raft replicates, and package raftnode runs Raft. This package is
// the shell around them: it owns the goroutines, carries out what a machine decides, and
// writes ledgers and checkpoints. It knows neither networks nor kernels: a state is flat
// vectors, and the first one comes from a function that its Config has.
//
// A Replica consists of parts that own their state. An event loop runs everything that is not
// safe to run concurrently: the role (leadership), the fleet of workers, and a shell for each
// active job. Background tasks change the members (membership) and fetch files that are missing
// (completeness).
//
// It promises that a step is counted exactly once (I1), that equal steps mean equal states
// on every replica (I2), that a quorum held a committed step when it was proposed (I3),
// and that no step waits for a disk: Raft commits steps asynchronously, while later ones
// are computed.
//
// The state is a pure function of the recipe and the step. So a change of leader cannot
// change the result.
//
// It is not a public package, and can change at any time.
//
// # A job's shell
//
// When the log admits a job, jobs.go starts a jobDriver. jobstart.go prepares the newest checkpoint,
// or state 0, into which it copies pretrained weights and whitening kernels from the job's blob.
// ledgers.go writes the committed rows.
//
// # Checkpoints
//
// At the steps that job.Sequence.CheckpointDue names, each replica copies the state while the next
// step runs. It writes the file only once that step is committed, because a state that was restored
// without the rows of its steps could never be committed. When a majority has the file, a
// CheckpointRecord enters the log, and older files are removed, except the best.
//
// Replicas write the model card into each checkpoint (cards.go), so the model file is the
// checkpoint, with the recorded SHA-256. The log decides at submission whether a job has cards, and
// holds the facts that can be read only from the examples.
//
// # Leadership
//
// leadership.go reports that the replica leads once it has applied the whole log, and each jobDriver
// passes that on as protocol.BecameLeader. Reads of jobs are linearizable: the leader answers only after
// a majority has confirmed its leadership (leadership.Fresh).
//
// A leader that loses NATS hands over to a voter that has NATS and the state. If a job's messages
// are refused for good, refusals.go hands the job over, and then fails it. After a panic,
// startfailures.go discards the job on this replica.
//
// # Faults of members
//
//   - A replica that joins late or lacks files fetches rows and checkpoints (completeness.go). When
//     it has the data sets too, the leader gives it a vote (promotion.go).
//   - A replica without a log stays out of Raft until protocol.Bootstrap decides. It founds the
//     cluster if no peer has seen an election. Otherwise it joins once the leader has demoted it to
//     a non-voter.
//   - A replica that was removed learns so from a confirmed leader, and stops (removal.go).
//   - Members greet each other, and report the members that they cannot reach (neighbours.go).
//   - If a majority never returns, `cluster recover` makes one replica the only member
//     (recover.go). The replicas that were left out stop when they meet it.
//   - Two clusters may share a NATS server, so messages carry the cluster's identity, and others
//     are refused (identity.go). memberstatus.go shows a member that has founded a second cluster.
//   - A replica may miss a deletion, or crash during it. So folders.go removes the folders that
//     have a tombstone in the log, and no others.
package ps

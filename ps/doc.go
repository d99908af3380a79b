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
package ps

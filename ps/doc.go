// Package ps implements one replica of the Raft-replicated parameter server. A
// replica keeps the training state (parameters and optimizer slots) of each
// active job in memory. The replica that Raft elects as leader also divides the
// workers among the active jobs, and coordinates their data-parallel training
// (synchronous SGD).
//
// Three subpackages make the decisions. Package protocol has the pure state
// machine that decides what a replica does for one job. Package control is the
// Raft FSM, with each job's phase and committed step. Package raftnode runs
// Raft. Package ps is their driver: it owns the goroutines, executes the state
// machines' actions, and writes ledgers and checkpoints to disk. A ledger is a
// file with one row (record) for each committed step of a job. Package ps knows
// neither neural networks nor kernels. It treats a training state as flat
// vectors, and gets the initial state from a function in Config.
//
// Begin with Open and Replica.Run in replica.go, and then read events.go and
// job_driver.go. The tests in this folder check single components, those in
// ps/protocol simulate a cluster, and those in test/stories run real clusters:
//
//	go test ./ps/... ./test/stories
//
// The package is not public, and can change at any time.
//
// # Structure
//
// A Replica consists of components that each own their state. One eventLoop
// goroutine runs all code that is not safe for concurrent use: the Raft role
// (leadership), the workerRegistry, and the jobManager with one jobDriver for
// each active job. Background tasks change the Raft membership
// (membershipManager) and fetch missing files (jobFileAntiEntropy).
//
// Three files feed the event loop: events.go with log entries and messages,
// role_changes.go with changes of the leader and the members, and tick.go with
// time. memory_budget.go finds how much memory the active jobs may use, and
// log_upgrade.go raises the version of the Raft log after an upgrade.
//
// # Guarantees
//
//   - I1: each training step is applied exactly once.
//   - I2: replicas that are at the same step of a job have the same training
//     state.
//   - I3: a quorum held the gradient of each committed step when the leader
//     proposed the commit.
//   - A training step does not wait for its own commit: Raft commits steps
//     asynchronously, while the workers compute later steps. A slow disk stops
//     training only if 64 published steps are uncommitted, or the oldest has
//     been uncommitted for a second. Only a job's final test also waits for a
//     checkpoint.
//
// A training state is a pure function of the step and the job's recipe
// (network, data, hyperparameters and seed). So a change of leader cannot
// change the trained model.
//
// # Running a job
//
// When a Raft log entry admits a job, job_manager.go starts a jobDriver.
// job_state_load.go loads the newest checkpoint, or else builds the initial
// state, into which it copies pretrained weights and whitening kernels from the
// blob that the recipe names. ledgers.go writes the committed ledger rows.
//
// # Checkpoints
//
// At the steps that job.Sequence.CheckpointDue names, each replica copies the
// training state while the next step runs. The replica writes the checkpoint
// file only once that step is committed, because a state that was restored
// without the ledger rows of its steps could never be committed. When a quorum
// has the file, the leader adds a CheckpointRecord to the Raft log, and the
// replicas remove older checkpoints, except that of the best epoch.
//
// Replicas write the model card into each checkpoint (model_cards.go). So the
// checkpoint is also the model file that users download, with the SHA-256 that
// the Raft log records. The FSM decides at submission whether a job's
// checkpoints have model cards, and stores the card's facts that can be read
// only from the training examples.
//
// # Leadership
//
// leadership.go reports this replica as leader only after the replica has
// applied the whole Raft log. Each jobDriver passes that to its state machine
// as protocol.BecameLeader. Reads of jobs are linearizable: the leader answers
// only after a quorum has confirmed its leadership (leadership.ConfirmLeadership).
//
// A leader that loses its NATS connection transfers leadership to a voter that
// has NATS and the training state. If a job's messages are rejected
// persistently, the leader first transfers leadership, and fails the job if a
// second voter has the same problem (rejections.go). After a panic,
// job_failures.go discards the job's state on this replica and retries later.
//
// # Faults of replicas
//
//   - A replica that joins late or lacks files fetches ledger rows and
//     checkpoints (anti_entropy.go). When it has the datasets too, the leader
//     promotes it to voter (promotion.go).
//   - A replica without a Raft log stays out of Raft until protocol.BootstrapDecider
//     decides (bootstrap.go). The replica bootstraps a new cluster if no peer
//     has seen an election. Otherwise it joins once the leader has demoted it
//     to a non-voter.
//   - A replica that was removed learns of its removal from a quorum-confirmed
//     leader, and stops (removal.go).
//   - Replicas ping each other, and report the members that they cannot reach
//     (peer_monitor.go).
//   - If a quorum is lost permanently, `cluster recover` makes one replica the
//     only member (recover.go). The replicas that were left out stop when they
//     reach the recovered replica.
//   - Two clusters may share a NATS server. So each message carries the
//     cluster's UID, and replicas reject messages with another UID
//     (cluster_uid.go). member_status.go reports a member that has bootstrapped
//     a second cluster.
//   - A replica may miss a job's deletion, or crash during it. So
//     folder_cleaner.go removes exactly the job folders that have a tombstone
//     in the FSM.
package ps

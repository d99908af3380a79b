// Package coordinator is the coordinator process as a library. It wraps one replica of the
// Raft-replicated parameter server (package ps) with the gRPC API, the local store of dataset shards,
// the lock on the data folder, and the message transport.
//
// Begin with Open and Server.Run in server.go, and then follow a job from jobService.Submit in
// submit.go. The tests in this folder use a fake replica, and those in test/stories run real clusters:
//
//	go test ./internal/coordinator ./test/stories
//
// # Structure
//
// Server only opens, runs and stops the components. Each gRPC service has its own type, which also
// has the service's background work. The main ones are jobService, shardService, storageService,
// tlsKeyService, joinTokenService and operationsService. They share one serviceBase. Every call passes
// through leaderForwarder (forward.go) and callInterceptor (authorization.go).
//
// A client may call any coordinator. A follower forwards the call to the Raft leader. If there is no
// leader, the follower waits for a limited time. So a client sees an election as a slow call and not
// as an error, and a Watch stream resumes at the next leader. rqlite and etcd forward writes in the
// same way.
//
// Three files serve a job's streams: watch.go its status and ledger rows, job_logs.go the merged event
// logs of all coordinators, and model_download.go its checkpoints.
//
// `coordinator serve` uses TCP and NATS. The coordinator inside `coordinator train` opens no socket.
// The two differ only in the gRPC listener, the message transport and Raft's transport.
//
// # Datasets
//
// A dataset is a manifest and the shards that it lists by their digests. A blob, such as pretrained
// weights or a teacher model, is stored in the same way.
//
// An uploaded shard is acknowledged once a quorum stores it, and anti-entropy copies it to the other
// coordinators (repair.go). A shard can also arrive as a patch against the shards of an older version
// of the dataset (patches.go). If a dataset is read in place, from a shared folder or an S3 prefix, a
// quorum stores only its manifest, and the Raft log records its location (dataset_locations.go).
//
// Workers can fetch individual examples (examples.go). For that, a shard is indexed when it arrives,
// or at the first request if its dataset is read in place. If a read finds a shard missing or corrupt,
// the coordinator fetches the shard again.
//
// gc.go explains why garbage collection never removes a shard that a job needs. After a dataset's
// deletion, and at each start, features.go evicts the cached features (outputs of frozen layers) of
// the images that are in no stored dataset.
//
// # Cross-validation
//
// The held-out predictions are a pure function of the job, so any leader can compute them (folds.go).
// Each fold is a separate job with its own dataset. ps/control/folds.go ties those jobs to the job
// that trains the final model.
//
// # Access control
//
// The coordinator that receives a call checks the caller's role. roles.go has the only table of
// permissions. The leader checks who owns the job, because only the leader is sure to know the job
// (authorization.go). A forwarded call names its original caller in a header, which is trusted only
// if a coordinator sent it.
//
// A person is identified by a name, and can have any number of TLS keys (people.go). Jobs record only
// their owner's name. So an applicant with a shared join token never gets a name that owns a person's
// jobs (key_names.go). An eviction revokes the name itself, which also invalidates the keys that the
// cluster has no record of.
//
// A cluster with join tokens stores its certificate authority in the Raft log. So any leader can issue
// a key to an applicant, and can count a token's uses (admit.go).
//
// # Faults
//
//   - A job that needs too much memory is rejected (memory.go).
//   - Calls draw on the process's memory budget, so slow or stalled clients cannot fill the memory
//     (call_memory.go and metered_conn.go).
//   - If the disks fill up, new jobs and uploads are rejected (disk_space.go), and checkpoints wait.
//   - Logged-in clients and workers send their cluster's unique ID with each call. If the same
//     certificate authority has bootstrapped a second cluster, that cluster rejects them (lineage.go).
//   - A program that is older than the previous release is refused (caller_release.go).
//   - If the scheduler allocation of a distributed run ends, the replica in the run's folder becomes
//     the only Raft member (folder.go).
//   - If all data folders are lost, a backup restores the cluster (restore.go).
package coordinator

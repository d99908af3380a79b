// Package cluster has no code. Its subpackages are the components from which coordinators and workers
// are built. They are not public packages, and can change at any time.
//
// The tests of the smaller subpackages are in this folder, so that they share one test binary:
//
//	go test ./internal/cluster
//
// Networking and membership:
//
//   - bus is the message transport for gradients and plans, over NATS, direct TCP or memory.
//   - rpc has the shared code for gRPC connections and streams, and creates and compares cluster IDs.
//   - swarm distributes snapshots, cached features and teacher models from worker to worker.
//   - port multiplexes all protocols of a coordinator on one TCP port.
//   - admission exchanges an applicant's join token for a TLS certificate.
//
// Training a job:
//
//   - compute loads the examples of a step, and computes their partial gradients or a teacher's logits.
//   - state holds a job's training state. It buffers, verifies and applies gradients.
//   - ledger stores one record, a ledger row, for each committed step, and estimates a job's remaining time.
//
// Datasets:
//
//   - shardstore reads shards from a coordinator's local store, or else from a dataset location,
//     and finds single examples within a shard.
//   - place reads an imported dataset directly from its location: a shared folder or an S3 prefix.
//   - features divides feature extraction (the forward pass through frozen layers) among the workers,
//     and stores the features.
//   - shardpatch encodes a shard as a delta against the images that the receiver already stores.
//
// Operating a cluster:
//
//   - machinename names a worker's machine after its host.
//   - steptime has the cost model that the estimates of training time share.
//   - bottleneck diagnoses which resource limits a job's throughput.
//   - metrics defines the Prometheus metrics.
//   - backup writes and reads the backup archive of a cluster.
package cluster

// Package cluster has no code. Its folders hold the parts that coordinators and workers are made of.
// They are not public packages, and can change at any time. The smaller ones are tested here, in one
// test program.
//
// Connections:
//
//   - bus carries gradients and plans, over NATS, TCP or memory.
//   - rpc has what the users of the gRPC API share.
//   - swarm lets workers pass states, features and teachers on.
//   - port lets all protocols of a coordinator share one TCP port.
//   - admission exchanges a newcomer's token for a key.
//   - lineage says which cluster this is, also after a recovery or a restore.
//
// A job:
//
//   - resolve completes a job file and checks that it can be trained.
//   - compute loads the examples of a step, and computes its partial gradients.
//   - state buffers, checks and applies gradients.
//   - ledger stores a row for each committed step.
//
// Data sets:
//
//   - shardstore gives shards from a coordinator's store or from a place.
//   - place reads an imported set where it lies.
//   - shardindex finds and checks single examples of a shard.
//   - teacher computes the answers of the network that a job learns from.
//   - features divides the pass through frozen layers among the workers, and stores its results.
//   - shardpatch describes a shard by the images that its receiver has.
//   - versions tells apart the sets that have one name.
//
// Operation:
//
//   - steptime has the arithmetic that the estimates of time share.
//   - pace estimates the time that a job has left.
//   - bottleneck says what limits a job's speed.
//   - metrics has the Prometheus metrics.
//   - backup writes and reads a cluster's backup.
package cluster

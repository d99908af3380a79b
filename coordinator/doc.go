// Package coordinator is the coordinator process as a library. It wraps a replica of the
// parameter server with the gRPC API, the shards of data sets on this disk, the lock on the
// run folder, and the message transport.
//
// Server only opens, runs and stops the parts. Each service has its own type, with its
// background work: jobService, shardService, storageService, keyService, tokenService and
// operationsService. They share a node, and each call passes the forwarder and the guard.
//
// A client may call any coordinator. One that does not lead forwards the call to the
// leader. If there is none, it waits for a limited time. So an election looks like a slow
// call and not like an error, and a Watch continues at the next leader. rqlite and etcd
// forward writes in the same way.
//
// `coordinator serve` uses TCP and NATS. The coordinator inside `coordinator train` opens no
// socket. The two differ only in the listener, the carrier and Raft's transport.
//
// # Data sets
//
// An uploaded shard is acknowledged once a majority stores it, and repair.go copies it to the
// others. patches.go assembles a shard that arrives as a patch. For a set that is read in place, a
// majority stores only the manifest, and the log records the place (places.go).
//
// examples.go serves single examples. A shard is indexed on arrival, or at the first request if its
// set is read in place. If a read finds a shard missing or damaged, the coordinator copies it
// again.
//
// collect.go says why a deletion removes no shard that a job needs. features.go then removes the
// features of images that no stored set has, and looks again at each start.
//
// # Cross-validation
//
// The held-out predictions are a pure function of the job, so any leader can compute them
// (folds.go). ps/control/folds.go ties the jobs of the folds, which have their own data sets, to
// the job of the final model.
//
// # Access control
//
// The coordinator that receives a call checks the caller's role, and roles.go is the only table of
// permissions. The leader checks who owns the job, because only the leader is sure to know the job
// (guard.go). A forwarded call names its original caller, which only coordinators may do.
//
// A person is a name with any number of keys (people.go). Jobs record only the name, so
// newcomers.go never gives a newcomer a name that owns a job. An eviction revokes the name itself,
// which also ends keys without a record.
//
// A cluster with tokens has its authority in the log, so any leader can admit a newcomer and count
// a token's uses.
//
// # Faults
//
//   - A job that needs too much memory is refused (room.go).
//   - If the disk fills up, space.go refuses new work, and checkpoints wait.
//   - Logins and workers name their cluster in each call. A second cluster of the same founder
//     refuses them (lineage.go).
//   - If the allocation of a distributed run ends, the replica in the run's folder becomes the only
//     member (folder.go).
//   - If all data folders are lost, restore.go unpacks a backup.
package coordinator

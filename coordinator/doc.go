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
package coordinator

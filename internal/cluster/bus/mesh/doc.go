// Package mesh sends messages directly between processes, over one TCP connection for each pair. It
// carries the gradient chunks of the all-reduce, for which a message broker is too expensive.
//
// A central broker's network link would have to carry all chunks. A broker in each worker took 47 to 90 ms
// of CPU time for each training step of the NiN model, which is more than the worker's whole share of the
// all-reduce. Such a broker also could not join an external NATS server.
//
// # Connections
//
// A process that does not listen always dials. If both processes listen, the one with the lower name dials
// first. The other process dials if that fails, as it does behind a firewall or NAT.
//
// After a handshake, both sides send each bus.Frame prefixed by its length: 4 bytes, little-endian. A
// length of 0 is a heartbeat. Without TLS keys, the handshake protects only against misconfiguration. With
// keys, the handshake and the frames run inside mutual TLS. A peer can then send only all-reduce chunks
// (api.Addend and api.Part) and bandwidth probes, and only under a name that its certificate allows.
//
// # Delivery guarantees
//
// A connection neither loses nor reorders messages. If a connection breaks, the messages in transit are
// lost without notice, and the queued messages wait for the next connection. Mesh.Send describes when
// queued messages are dropped. The training protocol repairs losses.
//
// # Files
//
// Begin with Mesh in mesh.go. peer.go has the send queues, and conn.go the read and write loops and the
// failure detection. dial.go decides which side dials, handshake.go establishes connections, and keys.go
// authenticates peers. side_channel.go lets other protocols share the mesh's port.
package mesh

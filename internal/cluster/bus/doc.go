// Package bus is the publish/subscribe message transport between parameter-server replicas and workers.
//
// The package defines the wire format of messages (Message, Frame), the subject names, and the
// Transport interface with two implementations. InProcessTransport passes messages within one process
// without copying them. NATS sends messages through a NATS server; package embedded runs such a server
// inside the process. Package mesh sends the same messages over direct TCP connections.
//
// A message is a protobuf envelope and an optional array of floats. On the wire the envelope follows the
// floats, and NATS headers are not used. So there is only one decoder to check, and a receiver uses the
// floats in the buffer in which they arrived.
//
// # Delivery guarantees
//
// Delivery is at most once. A transport may lose messages; it counts the losses that it notices, and
// never blocks the publisher. The training protocol repairs losses over gRPC. A transport guarantees:
//
//   - A message arrives complete and unchanged, or not at all.
//   - Messages of one class (control or bulk, see Message.IsBulk) from one sender to one subject keep their
//     order. There is no order between the classes: a plan may overtake a gradient, or arrive after it.
//   - Calls of one subscription's callback never overlap.
//
// At-most-once delivery with separate repair follows the core NATS protocol and the end-to-end argument
// (Saltzer, Reed and Clark, 1984).
//
// # Files
//
// Start with bus.go (Transport and the subjects), message.go and frame.go (the wire format), and local.go.
// The NATS transport is in nats.go. Its two connections are in link.go and socket.go, and watchdog.go
// detects dead servers. upgrade.go and tls.go add TLS, sender.go authenticates senders, and relay.go
// connects through a coordinator's port. rejection.go has the reasons for which receivers reject
// messages, and rejection_tracker.go detects rejections that persist.
package bus

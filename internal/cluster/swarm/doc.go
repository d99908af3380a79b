// Package swarm distributes the same bytes to many workers peer to peer, so
// that a coordinator sends them only about once. It carries snapshots of
// training states, shared features and teacher models.
//
// As in BitTorrent (Cohen, "Incentives Build Robustness in BitTorrent", 2003),
// the bytes are cut into pieces, a receiver serves each piece to others as soon
// as it has verified its digest, and the rarest piece goes first. So P pieces
// reach N workers in about the time of P + log N transfers. Unlike in
// BitTorrent, the coordinator schedules every transfer, because it can see
// which workers are slow, unreachable or dead. Workers trust only the
// coordinator's digests. The coordinator sends a piece itself if no usable
// worker has it.
//
// # Main types
//
//   - Swarm (swarm.go) is the coordinator's side. It sends each worker orders,
//     which name a piece and the source to fetch it from. Begin reading there.
//   - scheduler (scheduler.go) makes the Swarm's decisions, from the history of
//     each member (member.go).
//   - LocalPeer is the worker's side. It downloads pieces (fetch.go), and serves
//     them to other workers (peer.go).
//
// # Terms
//
// A member is a worker in a swarm. A seeder is a member that had all pieces
// from the start. A transfer is late once it takes longer than an adaptive
// threshold (late_threshold.go), and timely until then. A source is trusted
// while timely transfers keep its reputation positive. To hedge is to request a
// late piece from a second source.
//
// Package ps decides which workers share one snapshot, and so one swarm; it
// calls them a transfer group.
package swarm

const (
	// MaxPieceBytes is the size limit of one piece of a peer-to-peer download.
	// It lets a piece and its header fit into a gRPC message of 4 MiB.
	MaxPieceBytes = 4<<20 - 4096
	// MinBytesForSwarmDownload is the smallest download for which a peer-to-peer swarm is used.
	// For smaller downloads, the swarm's extra round trips cost more than it
	// saves.
	MinBytesForSwarmDownload = 1 << 20
)

// PieceSizeForDownload returns the size of the pieces for a peer-to-peer download of
// total bytes. The coordinator and the workers each compute it for a snapshot,
// so the formula must not change between releases.
func PieceSizeForDownload(total int64) int {
	const pieces, minBytes, maxBytes = 32, 128 << 10, 1 << 20
	return int(min(max(total/pieces, minBytes), maxBytes))
}

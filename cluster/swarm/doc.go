// Package swarm brings the same bytes to many workers, while a coordinator sends them about once. It
// carries states, shared features and teachers.
//
// As in BitTorrent (Cohen, "Incentives Build Robustness in BitTorrent", 2003), the bytes are cut into
// pieces, a receiver passes each piece on as soon as it has checked its digest, and the rarest piece
// goes first. So P pieces reach N workers in about the time of P + log N. Unlike there, the coordinator
// orders every transfer, because it can see which workers are slow, closed or dead. Workers trust only
// its digests. It sends a piece itself if no usable worker has it.
//
// Swarm is the coordinator's side, and schedule.go has its decisions. Peer is the worker's side.
//
// The workers that share one copy of a state are a wave (ps/sending_waves.go).
package swarm

const (
	// MaxPiece is the size limit of a piece. A gRPC message has room for it.
	MaxPiece = 4<<20 - 4096
	// MinBytes is the size from which a swarm is worth its round trips.
	MinBytes = 1 << 20
)

// PieceBytes returns the size of the pieces for some bytes. Both sides of a state's swarm call it,
// so it must not change.
func PieceBytes(total int64) int {
	const pieces, least, most = 32, 128 << 10, 1 << 20
	return int(min(max(total/pieces, least), most))
}
